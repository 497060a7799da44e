"""What plain `locust` prints at the end of a test. It needs the reports, which the load does not import.

`__main__` is the program that gives the verdict. `summary` describes a test that gets none.
"""

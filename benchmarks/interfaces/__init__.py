"""How the cost of each interface grows with its input: `python -m benchmarks.interfaces [WORD...]`.

A row is a command, a function of the Python API or a route of the web UI, with an input of the usual size and one of
ten times that size. The words select the rows whose name contains one of them, such as `check:` or `names`.

CPU time and peak memory are those of all processes of a command. The growth leaves out what the interface takes for the
smallest input, since the start of Python would hide a quadratic step. So linear growth is 10, or less if the usual
input adds too little to measure. Exit code 1 if a growth exceeds 15, and 2 if a command gave an unexpected result.
"""

"""The code that observes the script: its exceptions, tasks and users, and the requests of clients that are not ours.

It must not raise into the script, or lose an error; see `load.tracking.internal_errors`.
"""

"""The command line: `cli`, one module for each group of commands, and the code that only one command uses.

`new` generates scripts and plans, `zoo` plants known bugs, and `acceptance_tests` tests the reference servers. What the
Python API needs too belongs in `running`.
"""

"""A run from its plan to its verdict. Code that coordinates targets, faults and Locust belongs here.

`plan` reads plans, and `plans` has built-in ones. The supervisor begins in `run`, starts Locust through `launcher`,
follows the targets with `watch`, and ends with `reads`. `api` is `run_plan`; `search` makes series of runs.
"""

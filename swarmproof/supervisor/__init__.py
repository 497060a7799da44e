"""A run from its plan to its verdict. Code that coordinates targets, faults and Locust belongs here.

`run.supervise` is the supervisor. It starts a `testbed`, and takes a `load_test` on it through its steps. `plan` reads
plans, and `plans` has built-in ones. `launcher` starts Locust, `phases` decides when the load ends, `watch` follows the
targets, and `reads` and `prometheus` ask them afterwards. `api` is `run_plan`, `rehearsal` is `swarmproof try`, and
`search` makes series of runs.
"""

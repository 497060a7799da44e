"""When the `@setup` functions run, and how their values reach every process. `workloads.setups` calls the functions.

targets ready, workers joined | setups | test_start | load | test_stop | healing, final reads | clean-ups | verdict
"""

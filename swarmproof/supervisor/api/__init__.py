"""The Python API: `run_plan`, its overrides, its result and its errors. Import them from `swarmproof`."""

"""Commands that run a plan many times: `capacity`, `explore`, `shrink` and `run --repeat`."""

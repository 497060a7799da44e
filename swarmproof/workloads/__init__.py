"""The built-in workloads, one folder each. General code finds them through entry points."""

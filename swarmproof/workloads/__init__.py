"""The built-in workloads, ledgers, resources and invariants. Each has a folder.

General code finds them through entry points, and never imports them.
"""

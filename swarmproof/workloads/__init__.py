"""The built-in workloads, ledgers and resources. Each folder has the operations of one, and their checker.

General code finds them through entry points, and never imports them.
"""

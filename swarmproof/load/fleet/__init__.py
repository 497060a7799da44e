"""A master and its workers: `joining` admits a worker, and `distributed` has what passes between them afterwards.

`listening` protects the ports of the master and its web UI.
"""

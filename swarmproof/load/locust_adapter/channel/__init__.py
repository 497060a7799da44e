"""The connection between a master and its workers: its sockets, and the arrival of a worker."""

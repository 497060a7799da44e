"""A master and its workers: `joining` admits a worker, and `distributed` has what passes between them afterwards."""

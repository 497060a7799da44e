"""Turns the requests of foreign clients into `CallOutcome`s. Only `connect` is wrapped before somebody subscribes."""

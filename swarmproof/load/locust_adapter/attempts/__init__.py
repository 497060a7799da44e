"""Turns the requests of foreign clients into `CallOutcome`s. Nothing is wrapped before somebody subscribes."""

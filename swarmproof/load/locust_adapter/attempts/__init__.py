"""Turns the requests of foreign clients into `CallOutcome`s. Only connecting is wrapped before somebody subscribes."""

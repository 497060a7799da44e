"""Whether the records of a run are complete and unchanged."""

"""What the reports say about each topic of a run, in any format."""

"""Steers a load: its planned times, its early end, and the state that the higher floors share."""

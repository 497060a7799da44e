"""Steers a load: its planned times, its early end, slices of time for work beside the users, and shared state."""

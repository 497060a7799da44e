"""Follows a load through its phases, and ends one that has no run time when its evidence has decided."""

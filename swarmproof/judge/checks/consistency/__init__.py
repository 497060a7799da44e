"""Checks of the stored data: its order, durability and final state."""

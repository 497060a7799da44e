"""Declares and calls `@setup` functions. `load.setups` decides when they run, and shares their values."""

"""How a history of keys is divided into parts, so that only one of them has to be in memory at a time."""

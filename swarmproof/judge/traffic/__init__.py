"""Which members the load reached, according to the recorded traffic."""

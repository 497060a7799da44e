"""Plans: what to start, how to load it, what to break, and what must hold."""

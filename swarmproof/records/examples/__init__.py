"""Examples of failed requests: what one contains, which are kept, and their file."""

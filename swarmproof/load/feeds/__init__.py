"""Data for users: the rows of a file, each to one user of the whole fleet."""

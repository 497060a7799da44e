"""Users of stores that are spoken to by a client library of their own."""

"""The blocks in which users write, change and delete entries, and the requests observed in them."""

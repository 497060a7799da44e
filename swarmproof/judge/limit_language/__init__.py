"""What a limit says: its statistic, its syntax, and what its name refers to. Nothing here decides whether it is met."""

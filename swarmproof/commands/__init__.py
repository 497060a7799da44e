"""What the command line does beside `run`: one file for each group of commands."""

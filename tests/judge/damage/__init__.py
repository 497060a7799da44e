"""Healthy runs, damaged automatically: none may stay a plain VALID. `runs.py` makes them, `damages.py` spoils them."""

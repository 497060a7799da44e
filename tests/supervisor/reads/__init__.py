"""The supervisor's side of the final reads."""

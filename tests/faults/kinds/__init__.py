"""The built-in kinds of fault."""

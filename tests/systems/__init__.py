"""The built-in systems under test."""

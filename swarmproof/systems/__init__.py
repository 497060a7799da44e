"""The built-in systems under test, one folder each. General code finds them through entry points."""

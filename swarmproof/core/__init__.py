"""Small parts that any package may use, such as units, exit codes, redaction and the registry of plugins.

A module belongs here if several packages need it and it imports none of them.

Each interface is in the lowest package that needs it. Collected here, they would make `core` depend on most others.
"""

"""The built-in systems under test. Everything that is specific to one product belongs in its folder here.

General code finds them through entry points, and never imports them.
"""

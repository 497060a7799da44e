"""Keeps the names of releases up to 0.2.0 working. Code that exists only for an earlier release belongs here.

import_hook         resolves old module names, by the table in `moved_modules`
aliases             old names of functions, classes, members and arguments
released_names.txt  the frozen list of those modules and names, which tests/compat checks

Editors and type checkers do not run the hook, so each documented path that has moved keeps a real module in its old
place. Every start of Python imports this package: this file imports nothing.
"""

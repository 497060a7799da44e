"""Finds and runs the long tests that cover a change: `make test-changed`.

`recorder` notes the functions that each long test executes, with `instrumenting` and `probe`. `record` keeps them in
the repository. `changes` maps a diff to functions, `selection` chooses their tests, and `running` runs those.
"""

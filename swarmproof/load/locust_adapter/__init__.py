"""The only package that patches Locust, Python or a library (through `patches`), or uses Locust's private parts.

tests/load/locust_adapter checks these assumptions against the installed Locust, and that no other module makes its own.
Importing Locust monkey-patches the process, so `parsers`, `startup` and `locust_help` import it only when called.
"""

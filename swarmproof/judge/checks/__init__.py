"""The checks of docs/reference/catalogue.md, one file each: `assess(case)` returns an `Assessment`, or None.

One more is a file here and a line in `_OF_KEYS` or `_OF_RUN` of `swarmproof/judge/judging.py`.
"""

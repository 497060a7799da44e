"""The checks of docs/reference/verdicts.md, one file each: a function `check(case)` that gives a `Check`, or None.

One more is a file here and a line in `_OF_KEYS` or `_OF_RUN` of `swarmproof/judge/judging.py`.
"""

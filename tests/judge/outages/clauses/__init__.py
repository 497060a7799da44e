"""Drops each clause of the recovery rules in turn, and reports those that no offline test notices.

    python -m tests.judge.outages.clauses detection.py users/     # the clauses of some files
    python -m tests.judge.outages.clauses --sample 200 --seed 7
    python -m tests.judge.outages.clauses ending.py --search 300  # pin scenarios that need the unnoticed ones

instrumenting.py  what a clause is, and the import hook that makes it droppable
dropping.py       finds the clauses that one test or scenario needs
trial.py          chooses and runs the tests, and remembers their results
search.py         the same with generated scenarios
"""

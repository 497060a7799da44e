"""Judges a ledger from its records.

`audit` computes the discrepancies, the sources in `checker` attach doubts, `discrepancies.conclude` derives the
verdict, and `summary` puts it into figures and words.
"""

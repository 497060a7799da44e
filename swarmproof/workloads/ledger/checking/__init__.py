"""Judges a ledger from its records.

`audit` computes the findings, the sources in `checker` attach doubts, `findings.conclude` derives the verdict, and
`summary` puts it into figures and words.
"""

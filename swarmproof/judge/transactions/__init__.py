"""Transactions: which isolation level is the history compatible with, and which does it refute?"""

"""Stores that people run, as the judge needs them: one class for each, on the store's own client library.

Users load a store through these classes, and the supervisor asks its nodes through them; neither needs the other.
"""

"""The default limit on failures: which requests it applies to, and whether they keep it."""

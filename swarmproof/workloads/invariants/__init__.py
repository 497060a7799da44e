"""Runs `@invariant` functions, and finds out whether their results can be trusted."""

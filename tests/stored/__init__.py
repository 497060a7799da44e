"""What each release stored, and the tests that open it."""

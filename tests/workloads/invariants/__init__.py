"""`@invariant` against a server that logs what it answered and stored."""

"""REST resources: a script's ordinary requests become a ledger's blocks, and deliberate races are tried."""

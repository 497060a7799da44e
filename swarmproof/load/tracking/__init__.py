"""The live state of a load process: its users, greenlets, calls and streams, until `recorder` writes them to `records`.

`internal_errors` guards this bookkeeping. Nothing here imports another part of `load`.
"""

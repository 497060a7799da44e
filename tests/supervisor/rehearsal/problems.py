"""Reads what `swarmproof try` has found."""


def failed(output: str) -> set[str]:
    return set(output.rpartition("failed: ")[2].splitlines()[0].split(", "))

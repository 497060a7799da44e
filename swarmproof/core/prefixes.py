"""Prefixes of texts."""


def common_prefix(first: str, second: str) -> str:
    """Return the longest text that both begin with."""
    for at, (ours, theirs) in enumerate(zip(first, second, strict=False)):
        if ours != theirs:
            return first[:at]
    return min(first, second, key=len)

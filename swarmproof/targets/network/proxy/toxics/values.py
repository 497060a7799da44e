"""How the values of toxics are written: sizes and shares. Durations are those of plans."""

import re

MAX_BYTES = 1 << 40

_SIZE = re.compile(r"(\d+(?:\.\d+)?)\s*(B|KB|MB|GB|KiB|MiB|GiB)?", re.IGNORECASE)
_UNIT_BYTES = {"b": 1, "kb": 1000, "mb": 1000**2, "gb": 1000**3, "kib": 1024, "mib": 1024**2, "gib": 1024**3}


def parse_bytes(text: str) -> int:
    """`64`, `10KB`, `1.5MiB`. Errors: ValueError with a sentence."""
    match = _SIZE.fullmatch(text.strip())
    size = float(match[1]) * _UNIT_BYTES[(match[2] or "B").lower()] if match else 0.0
    if not 1 <= size <= MAX_BYTES:
        raise ValueError(f"{text.strip()!r} is not a size; write it such as 64, 10KB or 1MB")
    return int(size)


def parse_share(text: str) -> float:
    """`5%` or `0.05`. Errors: ValueError with a sentence."""
    number, percent, _ = text.partition("%")
    share = float(number) / (100 if percent else 1)
    if not 0 < share <= 1:
        raise ValueError("a percentage must be above 0 and at most 100%")
    return share

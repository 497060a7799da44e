"""The checksum of a record file."""

import zlib
from pathlib import Path
from typing import Final

_CHUNK_BYTES: Final = 1 << 20


def checksum_of(path: Path, size_bytes: int) -> tuple[int, int]:
    """Return how many of its first `size_bytes` a file has, and their CRC-32."""
    crc32 = done_bytes = 0
    with path.open("rb", buffering=0) as file:
        while chunk := file.read(min(_CHUNK_BYTES, size_bytes - done_bytes)):
            crc32, done_bytes = zlib.crc32(chunk, crc32), done_bytes + len(chunk)
    return done_bytes, crc32

"""Digests of secrets, by which a process can find them in a text without having been given them."""

import binascii
import json
import mmap
import re
from collections.abc import Iterator
from contextlib import suppress
from hashlib import blake2s
from typing import Final
from urllib.parse import unquote

from swarmproof.core.redaction.credentials import occurrences_of
from swarmproof.core.redaction.escapes import find_in_escaped
from swarmproof.core.redaction.known import MIN_DECLARED_CHARS, in_other_charsets
from swarmproof.core.redaction.names import looks_random
from swarmproof.core.redaction.patterns import Span
from swarmproof.core.redaction.pieces import MIN_FRAGMENT_CHARS

#: The length of a block in one byte, and then its hash.
DIGEST_BYTES: Final = 8
#: A longer secret has several digests, so that it is also found where a log has cut or wrapped it.
_BLOCK_CHARS: Final = MIN_FRAGMENT_CHARS
#: They take 32 MiB. A fuller table would be slow.
_SLOTS: Final = 4 << 20
MAX_DIGESTS: Final = _SLOTS * 3 // 4

_HASH: Final = blake2s(digest_size=DIGEST_BYTES - 1)
_TOKEN: Final = re.compile(r"[\w-]+", re.ASCII)
_REST_OF_BLOCK: Final = re.compile(rf"[\w+-]{{0,{_BLOCK_CHARS - 1}}}")
_ENCODINGS: Final = (
    (re.compile(rf"(?:[0-9a-fA-F]{{2}}){{{MIN_DECLARED_CHARS},}}"), binascii.a2b_hex),
    (
        re.compile(rf"[A-Za-z0-9+/_-]{{{MIN_DECLARED_CHARS * 4 // 3},}}"),
        lambda text: binascii.a2b_base64(text.replace("-", "+").replace("_", "/") + "=="),
    ),
)


def _digest(block: str) -> bytes:
    state = _HASH.copy()
    state.update(block.encode("utf-8", "replace"))
    return len(block).to_bytes() + state.digest()


def digests_of(secret: str) -> bytes:
    """Return nothing for a value that is too short to be told from other text."""
    digests = []
    for form in (secret,) if _TOKEN.fullmatch(secret) else _forms_of(secret):
        if len(form) >= MIN_DECLARED_CHARS:
            digests.append(_digest(form[-_BLOCK_CHARS:]))
            for end in range(_BLOCK_CHARS, len(form), _BLOCK_CHARS):
                digests.append(_digest(form[end - _BLOCK_CHARS : end]))  # noqa: PERF401  (slower for so few)
    return b"".join(digests)


def _forms_of(secret: str) -> set[str]:
    """The parts that a service may log alone, and the spellings that the search does not undo."""
    plain = unquote(secret)
    spellings = plain.replace(" ", "+"), secret.replace("'", "''"), secret.replace('"', '""'), json.dumps(secret)[1:-1]
    parts = *secret.splitlines(), *filter(looks_random, _TOKEN.findall(plain))
    return {plain, *spellings, *in_other_charsets(plain), *parts}


class DigestTable:
    """A hash table of fixed size. A `set` would take eight times the memory."""

    def __init__(self) -> None:
        self._slots = memoryview(mmap.mmap(-1, _SLOTS * DIGEST_BYTES, access=mmap.ACCESS_COPY)).cast("Q")
        self._count = 0
        self._lengths: frozenset[int] = frozenset()

    def add(self, digests: bytes) -> bool:
        """Return whether there was room for all."""
        self._lengths |= set(digests[::DIGEST_BYTES])
        for start in range(0, len(digests), DIGEST_BYTES):
            number = int.from_bytes(digests[start : start + DIGEST_BYTES])
            if not self._slots[place := self._place_of(number)]:
                if self._count == MAX_DIGESTS:
                    return False
                self._slots[place] = number
                self._count += 1
        return True

    def _place_of(self, number: int) -> int:
        place = number % _SLOTS
        while self._slots[place] not in (0, number):
            place = (place + 1) % _SLOTS
        return place

    def find(self, text: str) -> list[Span]:
        """Find the secrets also where they are escaped, in hex or in base64."""
        if not self._count:
            return []
        tried: set[str] = set()
        blocks: set[str] = set()

        def find_plain(text: str) -> Iterator[Span]:
            for length in self._lengths:
                new = {text[at : at + length] for at in range(len(text) - length + 1)} - tried
                tried.update(new)
                blocks.update(one for one in new if self._slots[self._place_of(int.from_bytes(_digest(one)))])
            return (_widened(text, *span) for block in blocks if block in text for span in occurrences_of(block, text))

        spans = find_in_escaped(find_plain, text)
        for pattern, decode in _ENCODINGS:
            for found in pattern.finditer(text):
                with suppress(ValueError):
                    if any(find_plain(decode(found[0]).decode())):
                        spans.append(found.span())
        return spans


def _widened(text: str, start: int, end: int) -> Span:
    """Include what a log has left of the neighbouring blocks."""
    if end - start < _BLOCK_CHARS:
        return start, end
    before = _REST_OF_BLOCK.match(text[max(0, start - _BLOCK_CHARS) : start][::-1])
    after = _REST_OF_BLOCK.match(text, end)
    return start - (before.end() if before else 0), after.end() if after else end

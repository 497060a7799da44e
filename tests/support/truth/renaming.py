"""Replaces the words of a case with random ones, which must not change its verdict.

Words are exchanged in pairs, so the script and the server translate with the same functions. Only swarmproof, which is
between them, sees the replacements.
"""

import os
import random
import re
import string
from collections.abc import Iterable
from typing import Any

#: The environment variable that gives the processes of a test the seed. Without it, nothing is renamed.
SEED_VARIABLE = "RENAMING_SEED"
MISLEADING = (
    *("remove", "delete", "purge", "archive", "trash", "cancel", "update", "edit", "search", "count"),
    *("login", "signin", "maintenance", "error", "parent", "owner", "hidden", "active", "next", "total"),
)
_WORD = re.compile(r"[\w-]+")


class Renaming:
    """Two of three replacements are misleading, as in `remove` or `login-kqzv`."""

    def __init__(self, words: Iterable[str], seed: object = None) -> None:
        self.seed = os.environ.get(SEED_VARIABLE) if seed is None else seed
        self._pairs: dict[str, str] = {}
        rng, originals = random.Random(str(self.seed)), sorted(set(words))
        rng.shuffle(originals)
        for word in () if self.seed is None else originals:
            other = word
            while other in self._pairs or other in originals:
                letters, misleading = "".join(rng.choices(string.ascii_lowercase, k=6)), rng.choice(MISLEADING)
                other = rng.choice([letters, misleading, f"{misleading}-{letters}"])
            self._pairs |= {word: other, other: word}

    def __call__(self, text: str) -> str:
        """Translate a path, a label or the name of a member, in either direction."""
        return _WORD.sub(lambda match: self._pairs.get(match[0], match[0]), text)

    def members(self, document: Any) -> Any:
        """Translate the names in a JSON document, and leave its values."""
        if isinstance(document, dict):
            return {self(name): self.members(value) for name, value in document.items()}
        return [self.members(item) for item in document] if isinstance(document, list) else document

    def size(self, usual: int, choices: range) -> int:
        """Return a number that must not matter, such as a page size."""
        return usual if self.seed is None else random.Random(f"{self.seed} {usual}").choice(choices)

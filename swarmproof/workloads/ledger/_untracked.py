"""Deletions and edits that the script made outside a ledger's blocks. They show in Locust's statistics."""

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

from swarmproof.records.ledgers import _CHANGE, _DELETE
from swarmproof.redaction import redact

_VERBS: Final = "delete|remove|destroy|purge"
#: By kind of step, the names of its requests, and those requests in the description of a block.
_NAMES: Final = {
    _DELETE: re.compile(rf"^DELETE |^(?!GET ).*[ /_.](?:{_VERBS})(?![a-z])", re.IGNORECASE),
    _CHANGE: re.compile(r"^(?:PUT|PATCH) "),
}
_SUCCESS: Final = re.compile(r"(?:->|,) [23]\d\d\b")
_NOUN: Final = re.compile(rf"(?<=/)(?!(?:{_VERBS}|id)\b)([a-z_-]+?)(?:e?s)?(?=[/. ?]|$)", re.IGNORECASE)
_MAX_NAMES: Final = 200


def successes(stats: Any) -> list[tuple[str, int]]:
    """Return the number of successes of each request name that may have deleted or changed something."""
    counts: dict[str, int] = {}
    for entry in stats.entries.values():
        name = re.sub(r"[^/ ]*\d[^/ ]*", "*", f"{entry.method} {entry.name}".partition("?")[0])
        if any(pattern.search(name) for pattern in _NAMES.values()) and (name in counts or len(counts) < _MAX_NAMES):
            counts[name] = counts.get(name, 0) + entry.num_requests - entry.num_failures
    return [(redact(name), count) for name, count in counts.items() if count]


def untracked(
    kind: str, names: Iterable[Sequence[Any]], writes: Iterable[str], edits: Iterable[str]
) -> tuple[int, str]:
    """Return how many requests of this kind succeeded outside the blocks, and the name of most of them.

    `writes` and `edits` are the descriptions of the blocks. A name with a path counts if it ends in a noun of theirs.
    """
    matching = [(str(name), int(count)) for name, count in names if _NAMES[kind].search(name)]
    if not matching:
        return 0, ""
    parts = [part for text in (*writes, *edits) for part in text.split("; ")]
    nouns = {noun.lower() for shape in {re.sub(r"\d", "0", part) for part in parts} for noun in _NOUN.findall(shape)}
    related = [one for one in matching if not nouns or _last_noun(one[0]) in (None, *nouns)]
    tracked = sum(1 for part in parts if _NAMES[kind].search(part) and _SUCCESS.search(part))
    count = sum(one[1] for one in related) - tracked
    return (count, max(related, key=lambda one: one[1])[0]) if count > 0 else (0, "")


def _last_noun(name: str) -> str | None:
    return next((noun.lower() for noun in reversed(_NOUN.findall(name))), None)

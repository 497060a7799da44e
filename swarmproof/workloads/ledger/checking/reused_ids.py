"""Whether the object that a final read shows at a deleted path is the deleted one, or another that got its id."""

from collections import Counter
from collections.abc import Iterable, Iterator, Set
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING

from swarmproof.records.histories.entry_values import Values, digest_of, fields_of, label_of, tokens_of
from swarmproof.records.histories.ledgers import CHANGE
from swarmproof.workloads.ledger.history import REFUSED
from swarmproof.workloads.ledger.tokens import is_token

if TYPE_CHECKING:
    from swarmproof.workloads.ledger.history import LedgerHistory


class Identity(Enum):
    SAME = auto()
    #: That of a create which was not acknowledged.
    SUCCESSOR = auto()
    #: It came back with other values, or another client created it.
    UNCLEAR = auto()


def digests(values: Values | None) -> dict[str, str]:
    return {name: digest_of(token) for name, token in fields_of(values)}


class Identities:
    """Use it before the ledger is narrowed. `stored`: the fields that a create is proved to store."""

    def __init__(self, ledger: LedgerHistory, stored: Set[str]) -> None:
        self._ledger, self._stored = ledger, stored
        self._claimed: set[int] = set()

    def of(self, shown: Values, sent: Iterable[Values], *, reuses_ids: bool) -> Identity:
        """`sent`: the values of all creates and edits at this path, including those that were refused."""
        final = digests(shown)
        written = {pair for values in sent for pair in digests(values).items()}
        if any((name, final[name]) in written and self._is_unique(token) for name, token in fields_of(shown)):
            return Identity.SAME
        names = {name for name, _ in written}
        is_unchanged = all(pair in written for pair in final.items() if pair[0] in names)
        if any(not compared <= written or (reuses_ids and is_unchanged) for _, compared in self._creates_of(final)):
            return Identity.SUCCESSOR
        return Identity.SAME if is_unchanged or not reuses_ids else Identity.UNCLEAR

    def claim_create(self, shown: Values) -> bool:
        """Assign an unacknowledged create to a successor. Return False if other objects have taken all that fit."""
        free = {at: len(compared) for at, compared in self._creates_of(digests(shown)) if at not in self._claimed}
        if free:
            self._claimed.add(max(free, key=free.__getitem__))
        return bool(free)

    def _creates_of(self, final: dict[str, str]) -> Iterator[tuple[int, set[tuple[str, str]]]]:
        """Yield the index of each unacknowledged create that fits these values, and the fields that were compared."""
        for at, create in enumerate(self._unacknowledged):
            compared = {(name, create[name]) for name in create.keys() & final.keys() & self._stored}
            if compared <= final.items():
                yield at, compared

    def _is_unique(self, token: str) -> bool:
        """Return whether the value is from `text()`, and was sent to only one path."""
        return is_generated_text(token) and self._paths_by_digest[digest_of(token)] == 1

    @cached_property
    def _paths_by_digest(self) -> Counter[str]:
        writes = self._ledger.writes
        sent = [(writes.ids[row], values) for row, values in writes.field_values.items()]
        sent += [(step.key, step.values or "") for step in self._ledger.steps if step.kind == CHANGE]
        pairs = {(path, digest_of(token)) for path, values in sent for token in tokens_of(values)}
        return Counter(digest for _, digest in pairs)

    @cached_property
    def _unacknowledged(self) -> list[dict[str, str]]:
        writes = self._ledger.writes
        rows = (row for row, path in enumerate(writes.ids) if path is None and writes.outcomes[row] != REFUSED)
        return [digests(writes.field_values.get(row)) for row in rows]


def is_generated_text(token: str) -> bool:
    """Return whether a recorded value is from `text()`."""
    return is_token(label_of(token).strip("'"))

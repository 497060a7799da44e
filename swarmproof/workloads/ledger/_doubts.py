"""Finds the missing writes whose acknowledgement may have been none, by comparing them with the stored ones."""

import re
from collections.abc import Callable, Collection, Sequence
from typing import Final

import numpy as np

from swarmproof.judge.run_events import Bools
from swarmproof.records.ledgers import _BY_SCRIPT
from swarmproof.workloads.ledger.attempts import _LOGIN
from swarmproof.workloads.ledger.history import Writes

#: The parts of a path that may be ids.
_IDS: Final = re.compile(r"[^\s/;]*\d[^\s/;]*")
_RESULTS: Final = re.compile(r" -> [^;]*")
_CREATED: Final = re.compile(r"(?:->|,) 201\b")
_MULTI_STATUS: Final = re.compile(r"(?:->|,) 207(?:;|$)")
_DESTINATION: Final = re.compile(r"(?:->|,) 30\d to ([^;,]*)(?:;|$)")
#: Stored writes that were redirected to more kinds of path than this have names in them, so none is unusual.
_MAX_DESTINATIONS: Final = 3

_Test = Callable[[str], bool]


def doubtful_losses(writes: Writes, is_lost: Bools, is_found: Bools) -> tuple[list[int], str]:
    """Return the rows of those writes, and the cause and remedy of the first."""
    lost = [(row, writes.requests[row] or "") for row in np.flatnonzero(is_lost).tolist()]
    # A 201 shows that the steps did write, and so does the script's word.
    lost = [(row, text) for row, text in lost if not _CREATED.search(text) and _BY_SCRIPT not in text]
    if not lost:
        return [], ""
    stored = {writes.requests[row] or "" for row in np.flatnonzero(is_found).tolist()}
    doubts: Sequence[tuple[_Test, str, str]] = (
        (
            _was_left_early(stored),
            "the block made only the first steps of those that were stored",
            "call ref.refuse() when leaving it without writing, or else ref.acknowledge()",
        ),
        (
            _was_sent_elsewhere(stored),
            "it was redirected to another page than those that were stored",
            "check the page in the block, and call ref.acknowledge() or ref.unknown()",
        ),
        (
            lambda text: _MULTI_STATUS.search(text) is not None,
            "status 207 can hold a failure",
            "check its parts in the block, and call ref.acknowledge() or ref.unknown()",
        ),
    )
    rows, why = [], ""
    for row, text in lost:
        if doubt := next((one for one in doubts if one[0](text)), None):
            rows.append(row)
            why = why or f"{doubt[1]} ({text}); {doubt[2]}"
    return rows, why


def _was_left_early(stored: Collection[str]) -> _Test:
    complete = {_steps(text) for text in stored if _BY_SCRIPT not in text}
    beginnings = {steps[:count] for steps in complete for count in range(1, len(steps))} - complete
    return lambda text: _steps(text) in beginnings


def _steps(description: str) -> tuple[str, ...]:
    return tuple(_IDS.sub("", _RESULTS.sub("", part)) for part in description.split("; ") if " -> " in part)


def _was_sent_elsewhere(stored: Collection[str]) -> _Test:
    usual = {path for text in stored for path in _destinations(text)}
    if len(usual) <= _MAX_DESTINATIONS:
        return lambda text: not _destinations(text) <= usual
    return lambda text: any(path not in usual and _LOGIN.search(path) for path in _destinations(text))


def _destinations(description: str) -> set[str]:
    return {_IDS.sub("", path) for path in _DESTINATION.findall(description)}

"""Anomalies that show in one or two transactions, without a cycle: in what was read, not in who came before whom."""

from collections.abc import Callable, Iterator
from functools import partial

import numpy as np

from swarmproof.judge.transactions.anomalies import (
    ABORTED_READ,
    DUPLICATE,
    FUTURE_READ,
    INCOMPATIBLE,
    INTERMEDIATE_READ,
    LOST_UPDATE,
    MISSING,
    OWN_APPENDS_TORN,
    OWN_WRITE_MISSED,
    REFUTES,
    UNREPEATABLE_READ,
    UNWRITTEN,
    Anomaly,
)
from swarmproof.judge.transactions.columns import STATUS_FAIL, Ints, Transactions
from swarmproof.judge.transactions.versions import NONE, Versions

_WITHIN_TRANSACTION = {
    UNREPEATABLE_READ: "read {key} twice, first {0}, then {1}",
    OWN_WRITE_MISSED: "appended to {key}, and its next read does not end with that",
    OWN_APPENDS_TORN: "appended twice to {key}, and only the second one is there, or they are in reverse",
    FUTURE_READ: "read in {key} what it appended only afterwards",
}


def direct_anomalies(history: Transactions, versions: Versions) -> list[Anomaly]:
    """One for each kind that occurs."""
    found = [
        *_of_versions(history, versions),
        *_of_reads(history, versions),
        *_within_transactions(history, versions),
    ]
    order = list(REFUTES)
    return sorted(found, key=lambda anomaly: order.index(anomaly.name))


def _made(name: str, rows: Ints, tell: Callable[[int], tuple[tuple[int, ...], str]]) -> Iterator[Anomaly]:
    """The anomaly with its first example, if there is any. `tell`: of a row the transactions and a sentence."""
    if len(rows):
        transactions, sentence = tell(int(rows[0]))
        yield Anomaly(name, REFUTES[name], transactions, sentence, len(rows))


def _of_versions(history: Transactions, versions: Versions) -> Iterator[Anomaly]:
    reads = history.reads

    def tell(template: str, version: int) -> tuple[tuple[int, ...], str]:
        """Describe the first read of this version."""
        key, element = versions.key[version], history.element(int(versions.element[version]))
        shows = np.flatnonzero((reads.key == key) & (versions.last >= version))
        who = int(reads.transaction[shows[np.argmin(history.moments.call[reads.transaction[shows]])]])
        return (who,), f"T{who} read {element!r} {template.format(key=history.keys[key])}"

    unwritten = np.flatnonzero(versions.writer == NONE)
    yield from _made(UNWRITTEN, unwritten, partial(tell, "in {key}, which no client appended"))
    yield from _made(DUPLICATE, versions.duplicates, partial(tell, "twice in {key}, which was appended once"))
    if history.incompatible:
        first = history.incompatible[0]
        place = first.fork
        key = history.keys[first.key]
        others = np.flatnonzero((reads.key == first.key) & (reads.value > place))
        other = tuple(int(reads.transaction[row]) for row in others[:1])
        sentence = (
            f"T{first.transaction} read {_around(first.seen, place)} in {key}, and "
            f"{f'T{other[0]}' if other else 'another'} {_around(first.longest, place)}: "
            "neither is a prefix of the other"
        )
        yield Anomaly(
            INCOMPATIBLE, REFUTES[INCOMPATIBLE], (first.transaction, *other), sentence, len(history.incompatible)
        )
    yield from _lost_appends(history, versions)


def _around(seen: list[object], place: int) -> str:
    """A list around one place: of a thousand elements the few that differ."""
    begin = max(0, place - 1)
    middle = ", ".join(map(repr, seen[begin : place + 2]))
    return f"[{'..., ' if begin else ''}{middle}{', ...' if place + 2 < len(seen) else ''}]"


def _lost_appends(history: Transactions, versions: Versions) -> Iterator[Anomaly]:
    """Acknowledged appends that no read shows, though the key was read later: lost, or every such read was stale."""
    appends, reads = history.appends, history.reads
    latest = np.full(len(history.keys), NONE)
    np.maximum.at(latest, reads.key, history.moments.call[reads.transaction])
    unread = (versions.place == NONE) & versions.committed[appends.transaction] & ~versions.broken[appends.key]
    lost = np.flatnonzero(unread & (history.moments.ret[appends.transaction] < latest[appends.key]))

    def tell(row: int) -> tuple[tuple[int, ...], str]:
        writer, key = int(appends.transaction[row]), appends.key[row]
        later = np.flatnonzero(reads.key == key)
        who = int(reads.transaction[later[np.argmax(history.moments.call[reads.transaction[later]])]])
        element = history.element(int(appends.value[row]))
        return (writer, who), (
            f"T{writer}'s append of {element!r} to {history.keys[key]} had been acknowledged before T{who} began, "
            "which did not read it, nor did any other transaction"
        )

    yield from _made(MISSING, lost, tell)


def _of_reads(history: Transactions, versions: Versions) -> Iterator[Anomaly]:
    """Reads of what was aborted, and of what was not the last word of its transaction."""
    appends, reads = history.appends, history.reads
    status = history.moments.status
    aborted = np.zeros(len(versions.element) + 1, np.int64)
    np.cumsum((versions.writer >= 0) & (status[versions.writer] == STATUS_FAIL), out=aborted[1:])
    begin = versions.start[reads.key]
    before = aborted[begin]

    def of_aborted(row: int) -> tuple[tuple[int, ...], str]:
        version = int(np.searchsorted(aborted, before[row] + 1)) - 1
        who, writer = int(reads.transaction[row]), int(versions.writer[version])
        element, key = history.element(int(versions.element[version])), history.keys[reads.key[row]]
        return (writer, who), f"T{who} read T{writer}'s append of {element!r} to {key}, and T{writer} was aborted"

    yield from _made(ABORTED_READ, np.flatnonzero(aborted[begin + reads.value] > before), of_aborted)

    # Appends in the order of (transaction, key, place): does the same transaction append to the same key again?
    order = np.argsort(appends.transaction * len(history.keys) + appends.key, kind="stable")
    more = np.zeros(len(appends), np.bool_)
    one, next_one = order[:-1], order[1:]
    more[one] = (appends.transaction[one] == appends.transaction[next_one]) & (
        appends.key[one] == appends.key[next_one]
    )
    seen = np.flatnonzero(versions.last >= 0)
    row = versions.row[versions.last[seen]]
    seen, row = seen[row >= 0], row[row >= 0]
    halfway = seen[more[row] & (appends.transaction[row] != reads.transaction[seen])]

    def of_half(row: int) -> tuple[tuple[int, ...], str]:
        version = versions.last[row]
        who, writer = int(reads.transaction[row]), int(versions.writer[version])
        element, key = history.element(int(versions.element[version])), history.keys[reads.key[row]]
        return (
            writer,
            who,
        ), f"T{who} read {key} up to T{writer}'s append of {element!r}, after which T{writer} appended more"

    yield from _made(INTERMEDIATE_READ, halfway, of_half)


def _within_transactions(history: Transactions, versions: Versions) -> Iterator[Anomaly]:
    """What a transaction must see of what it did just before with the same key; and two that changed one version."""
    appends, reads = history.appends, history.reads
    transaction = np.concatenate([reads.transaction, appends.transaction])
    key = np.concatenate([reads.key, appends.key])
    place = np.concatenate([reads.place, appends.place])
    is_read = np.arange(len(key)) < len(reads)
    # How long the list was after each step; NONE for an append that no read shows.
    length = np.concatenate([reads.value, np.where(versions.place >= 0, versions.place + 1, NONE)])
    rows = np.flatnonzero(versions.committed[transaction] & ~versions.broken[key])
    rows = rows[np.argsort(place[rows])]  # as they were read: hardly anything is left to sort by transaction and key
    rows = rows[np.argsort(transaction[rows] * len(history.keys) + key[rows], kind="stable")]
    one, next_one = rows[:-1], rows[1:]
    same = (transaction[one] == transaction[next_one]) & (key[one] == key[next_one])
    before, after = length[one], length[next_one]

    def tell(name: str, place: int) -> tuple[tuple[int, ...], str]:
        row = next_one[place]
        who, lengths = int(transaction[row]), (_elements(before[place]), _elements(after[place]))
        return (who,), f"T{who} {_WITHIN_TRANSACTION[name].format(*lengths, key=history.keys[key[row]])}"

    reading, read_before = is_read[next_one], is_read[one]
    changed, appended = same & reading & (before != after), same & ~reading & (after > 0)
    for name, wrong in (
        (UNREPEATABLE_READ, changed & read_before),
        (OWN_WRITE_MISSED, changed & ~read_before),
        (OWN_APPENDS_TORN, appended & ~read_before & ((before > after) | (before < 0))),
        (FUTURE_READ, appended & read_before & (after <= before)),
    ):
        yield from _made(name, np.flatnonzero(wrong), partial(tell, name))

    # Two that read the same version first, and appended to it.
    first = np.concatenate([[True], ~same]) if len(rows) else np.zeros(0, np.bool_)
    group = np.cumsum(first) - 1
    appending = np.zeros(int(group[-1]) + 1 if len(group) else 0, np.bool_)
    appending[group[~is_read[rows]]] = True
    begun = rows[first & is_read[rows] & appending[group]]
    version = key[begun] * (int(reads.value.max(initial=0)) + 1) + length[begun]
    order = np.argsort(version, kind="stable")
    begun, version = begun[order], version[order]

    def lost(place: int) -> tuple[tuple[int, ...], str]:
        one, other = (int(transaction[begun[place + step]]) for step in (0, 1))
        name, seen = history.keys[key[begun[place]]], length[begun[place]]
        return (one, other), f"T{one} and T{other} both read {name} with {_elements(seen)}, and both appended to it"

    yield from _made(LOST_UPDATE, np.flatnonzero(version[1:] == version[:-1]), lost)


def _elements(count: int) -> str:
    return f"{count} element{'' if count == 1 else 's'}"

"""Does this order of the writes of one key explain what each session saw? For keys whose states have no names.

Where replies do not tell which of several "absent" they saw, no lineage decides. But an order that somebody proposes
is easily checked: each session takes its reads as early as it can, and never before what it has seen already. If that
works out, the key is sequential, whoever proposed the order. If not, nothing is known.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate

import numpy as np

from swarmproof.judge.history import (
    APPEND,
    CAS,
    DELETE,
    FAILED_CAS,
    GET,
    STATUS_FAIL,
    STATUS_OK,
    Bools,
    History,
    Ints,
    Value,
    as_bytes,
    joined,
)
from swarmproof.judge.order.steps import Step, named_labels, steps_of


def shorter_lists(history: History, rows: Ints, reads: Bools) -> list[tuple[int, int]]:
    """Of one key that was only appended to: (earlier, later) rows of each read that lacks what its session had before.

    For lists that do not agree with one another, where no order of the appends is known. `reads`: `history.is_read`.
    """
    writes = history.kind[rows][~reads[rows] & (history.status[rows] != STATUS_FAIL)]
    if (writes[writes != GET] != APPEND).any():
        return []
    found: list[tuple[int, int]] = []
    last: dict[int, int] = {}  # session -> its last operation that tells what must be there
    for row in rows[np.argsort(history.call[rows], kind="stable")].tolist():
        session, is_read = int(history.session[row]), bool(reads[row])
        earlier = last.get(session)
        if is_read and earlier is not None and history.ret[earlier] < history.call[row]:
            text = as_bytes(history.values[int(history.before[row])] or "")
            if history.kind[earlier] == APPEND:
                lacks = as_bytes(history.values[int(history.wrote[earlier])] or "") not in text
            else:
                lacks = not text.startswith(as_bytes(history.values[int(history.before[earlier])] or ""))
            if lacks:
                found.append((earlier, row))
        if is_read or (history.kind[row] == APPEND and history.status[row] == STATUS_OK):
            last[session] = row
    return found


#: The value of a key, and the version of the delete that made it absent, if anybody names it.
_State = tuple[Value, int | None]


def explained_by_sessions(history: History, rows: Ints, order: Sequence[int]) -> bool:
    """`rows` are those of one key, `order` the rows of its writes as they are said to have taken effect."""
    steps = {step.row: step for step in steps_of(history, rows)}
    writes = _with_deletes(history, [steps[row] for row in order if row in steps], list(steps.values()))
    reads = [step for step in steps.values() if step.kind in (GET, FAILED_CAS)]
    left_out = steps.keys() - {step.row for step in writes} - {step.row for step in reads}
    if any(steps[row].required for row in left_out):
        return False
    if (states := _states(writes)) is None:
        return False
    known, _ = named_labels(list(steps.values()))
    return _sessions_move_forward(history, writes, reads, states, known)


def _sessions_move_forward(
    history: History, writes: Sequence[Step], reads: Sequence[Step], states: Sequence[_State], known: frozenset[int]
) -> bool:
    """Whether each session can take its steps in turn, at places in `writes` that never go back."""
    latest_call = list(accumulate((step.call for step in writes), max))
    if any(step.ret < call for step, call in zip(writes, latest_call, strict=True)):
        return False
    places: dict[Value, list[int]] = {}
    for place, (value, _) in enumerate(states):
        places.setdefault(value, []).append(place)
    place_of = {step.row: place for place, step in enumerate(writes, 1)}
    reached: dict[int, int] = {}  # session -> the state that it knows of
    for step in sorted([*writes, *reads], key=lambda step: (step.call, step.ret)):
        session = int(history.session[step.row])
        least = reached.get(session, 0)
        if step.row in place_of:
            if place_of[step.row] < least:
                return False
            if step.required:
                reached[session] = place_of[step.row]
            continue
        # It cannot have seen what began when it had ended.
        found = _first_match(step, states, places, known, least=least, most=bisect_right(latest_call, step.ret))
        if found is None:
            return False
        reached[session] = found
    return True


def _with_deletes(history: History, writes: list[Step], steps: Sequence[Step]) -> list[Step]:
    """`writes` with the deletes that nobody answered and somebody needs: the first to be called takes the first place.

    A reader that names the version of a delete tells its place among writes that are named, too; a cas that found the
    key absent came directly after one.
    """
    placed = {step.row for step in writes}
    spare = sorted(
        (step for step in steps if step.kind == DELETE and step.row not in placed), key=lambda step: -step.call
    )
    _, unclaimed = named_labels(steps)
    result: list[Step] = []
    value: Value = None
    for step in writes:
        version = int(history.named[step.row])
        while spare and unclaimed and 0 < unclaimed[0] < version:
            result.append(spare.pop()._replace(label=unclaimed[0]))
            value, unclaimed = None, unclaimed[1:]
        if spare and step.kind == CAS and step.before is None and value is not None:
            result.append(spare.pop())
        result.append(step)
        value = step.value
    return result


def _states(writes: Sequence[Step]) -> list[_State] | None:
    """The state after each of so many writes; None where a cas did not find what it demanded."""
    value: Value = None
    states: list[_State] = [(None, None)]
    for step in writes:
        if step.kind == CAS and step.before != value:
            return None
        if step.kind == APPEND and value is not None and step.value is not None:
            value = joined(value, step.value)
        else:
            value = None if step.kind == DELETE else step.value
        states.append((value, step.label if step.kind == DELETE else None))
    return states


def _first_match(
    step: Step,
    states: Sequence[_State],
    places: dict[Value, list[int]],
    known: frozenset[int],
    *,
    least: int,
    most: int,
) -> int | None:
    """The earliest state from `least` to `most` that a read can have seen."""
    if step.other:
        return next((place for place in range(least, most + 1) if states[place][0] != step.before), None)
    fitting = places.get(step.before, [])
    for place in fitting[bisect_left(fitting, least) : bisect_right(fitting, most)]:
        if step.before is not None or step.label not in known or states[place][1] == step.label:
            return place
    return None

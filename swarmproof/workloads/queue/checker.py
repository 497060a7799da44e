"""A queue that delivers at least once: ``send`` a message, ``receive`` one, ``drain`` the rest (a list).

``enqueue`` and ``dequeue`` are other names for it. Every acknowledged message must arrive if the queue was drained. The
same message may arrive again; for the first time it must come in the order in which its producer sent it. A
linearizable queue is not empty while it holds a message.
"""

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from operator import attrgetter
from typing import Any, Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker
from swarmproof.judge.claims import LINEARIZABLE, NO_LOST_WRITES
from swarmproof.judge.data.loss_counts import Losses, end_ns, lost_event
from swarmproof.judge.foreign.error_names import EMPTY, error_name
from swarmproof.judge.foreign.events import LARGEST, Event, mixed
from swarmproof.judge.foreign.independent import with_keys_unpacked
from swarmproof.judge.models.answers import Assessor, assess_each_key, by_key
from swarmproof.judge.verdict import INVALID, VALID, grouped, plural
from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError
from swarmproof.workloads.loss_checks import with_loss_counts
from swarmproof.workloads.queue import RECEIVES
from swarmproof.workloads.sets.checker import element

SENDS: Final = ("send", "enqueue")


def assess(
    events: Sequence[Event], *, in_order: bool = True, linearizable: bool = False, start_ns: int | None = None
) -> Assessment:
    """`in_order`, `linearizable`: whether the queue promises that. Lost messages are told first.

    Errors: HistoryError for a message that was sent twice: nobody could tell which one arrived.
    """
    assessor = Assessor("queue", events, (*SENDS, *RECEIVES), start_ns)
    sent: dict[Any, Event] = {}
    for event in events:
        if event.what in SENDS:
            message = element(event.value)
            if message in sent:
                raise HistoryError(f"the message {event.value!r} was sent twice: each must be unique")
            sent[message] = event
    received: dict[Any, Event] = {}
    disorder: Assessment | None = None
    last: dict[tuple[Any, Any], Any] = {}  # of each consumer and producer the newest message
    # A message that such a receive took comes again, and later than in its turn.
    unanswered_ns = min((one.call_ns for one in events if one.what in RECEIVES and one.status == INFO), default=LARGEST)
    for receive, message in _received(events):
        send = sent.get(message)
        said = f"client {receive.client} received {message!r} {assessor.at(receive.call_ns)}"
        if send is None:
            if reason := mixed(message, sent):
                raise HistoryError(reason)
            return assessor.violation("phantom message", f"{said}, which no client had sent", receive)
        if send.status == FAIL:
            return assessor.violation("refused message", f"{said}, whose send had failed", send, receive)
        if receive.return_ns is not None and send.call_ns > receive.return_ns:
            return assessor.violation("message from the future", f"{said}, which was sent only later", receive, send)
        if message in received:
            continue
        received[message] = receive
        if send.status != OK:
            continue  # whoever got no answer may have been heard much later
        pair = receive.client, send.client
        before, last[pair] = last.get(pair), message
        if disorder or not in_order or before is None or None in pair or end_ns(receive) >= unanswered_ns:
            continue
        earlier = received[before]  # a drain gives several messages in order
        if _had_ended(send, sent[before]) and (earlier is receive or _had_ended(earlier, receive)):
            sentence = f"{said} after {before!r}, which client {send.client} had sent later"
            disorder = assessor.violation("out of order", sentence, send, sent[before], earlier, receive)
    found = _lost(assessor, events)
    if in_order and unanswered_ns != LARGEST:
        found.not_checked = ("the order of messages after the first receive without an answer",)
    if found.verdict == INVALID:
        return found
    return disorder or (_with_empty_receives(found, assessor, events, sent, received) if linearizable else found)


def _with_empty_receives(
    found: Assessment, assessor: Assessor, events: Sequence[Event], sent: dict[Any, Event], received: dict[Any, Event]
) -> Assessment:
    """Refute `found` if the queue was called empty between the send of a message and its first delivery.

    A receive that broke off may hold one message until the store delivers it again. Final receives wait for those.
    """
    receives = [one for one in events if one.what in RECEIVES]
    broken = [one for one in receives if one.status != OK and not _found_nothing(one)]
    broken_ns = sorted(one.call_ns for one in broken)
    drain_ns = min((one.call_ns for one in broken if one.what == "drain"), default=LARGEST)
    empty = [one for one in receives if _left_it_empty(one) and not one.final and one.return_ns is not None]
    messages = sorted((one for one in received if sent[one].status == OK), key=lambda one: end_ns(sent[one]))
    deliveries: list[tuple[int, int]] = []  # of the messages acknowledged so far: when it began, and which
    is_excused = False
    for receive in sorted(empty, key=attrgetter("call_ns")):
        while (number := len(deliveries)) < len(messages) and end_ns(sent[messages[number]]) < receive.call_ns:
            insort(deliveries, (received[messages[number]].call_ns, number))
        waiting = len(deliveries) - bisect_right(deliveries, (end_ns(receive), LARGEST))
        if waiting > bisect_right(broken_ns, end_ns(receive)) and end_ns(receive) < drain_ns:
            message = messages[deliveries[-1][1]]
            sentence = (
                f"client {receive.client} found the queue empty {assessor.at(receive.call_ns)}, although {message!r} "
                "had been acknowledged and was received only later"
            )
            return assessor.violation(
                "empty while holding a message", sentence, sent[message], receive, received[message]
            )
        is_excused |= waiting > 0
    if is_excused and found.verdict == VALID:
        found.not_checked += ("empty receives while a receive that broke off may have held the message",)
    return found


def losses(events: Sequence[Event]) -> Losses:
    """Of all queues together. Each receive without an answer may have taken one of the missing messages."""
    found = Losses("message", 0)
    never_received = 0
    for of_queue in by_key(events).values():
        acknowledged, missing, unknown, undecided = _missing(of_queue)
        found.acknowledged += acknowledged
        found.undecided = found.undecided or undecided
        if missing and not undecided:
            never_received += len(missing)
            found.lost += len(missing) - unknown
            found.at_least |= bool(unknown)
            found.missing.extend(map(lost_event, missing))
    if never_received:
        found.reason = _never_received(never_received, found.acknowledged)
        if taken := never_received - found.lost:
            found.reason += f"; receives without an answer may have taken {grouped(taken)} of them"
        found.evidence = {"acknowledged_messages": found.acknowledged, "lost_messages": never_received}
    return found


def redelivered(events: Sequence[Event]) -> int:
    """How many messages arrived more than once."""
    return sum(times > 1 for times in Counter((one.key, message) for one, message in _received(events)).values())


def _had_ended(one: Event, other: Event) -> bool:
    """Whether the first was over when the second began."""
    return one.return_ns is not None and one.return_ns <= other.call_ns


def _lost(assessor: Assessor, events: Sequence[Event]) -> Assessment:
    acknowledged, missing, _, undecided = _missing(events)
    if undecided:
        return assessor.unknown(undecided)
    if not missing:
        return assessor.passed(f"{plural(acknowledged, 'acknowledged message')} all received")
    first = min(missing, key=lambda send: send.call_ns)
    thing = "message was" if len(missing) == 1 else "messages were"
    sentence = f"{len(missing)} acknowledged {thing} never received, {element(first.value)!r} first"
    found = assessor.violation("lost messages", sentence, first).reworded(_never_received(len(missing), acknowledged))
    found.evidence = {"acknowledged_messages": acknowledged, "lost_messages": len(missing)}
    return found


def _never_received(missing: int, acknowledged: int) -> str:
    were = "was" if missing == 1 else "were"
    return f"{grouped(missing)} of {plural(acknowledged, 'acknowledged message')} {were} never received"


def _missing(events: Sequence[Event]) -> tuple[int, list[Event], int, str]:
    """Of one queue: acknowledged sends, those never received, unanswered receives, and why that decides nothing."""
    received = {message for _, message in _received(events)}
    acknowledged = [event for event in events if event.what in SENDS and event.status == OK]
    missing = [send for send in acknowledged if element(send.value) not in received]
    unknown = [event.what for event in events if event.what in RECEIVES and event.status == INFO]
    undecided, taken = "", f"without an answer may have taken {plural(len(missing), 'message')}"
    if not acknowledged:
        undecided = "no message was acknowledged"
    elif not _was_drained(events):
        undecided = "the queue was not drained: its remaining messages are unknown"
    elif missing and "drain" in unknown:
        undecided = f"a drain {taken}"
    elif 0 < len(missing) <= len(unknown):
        undecided = f"{plural(len(unknown), 'receive')} {taken}"
    return len(acknowledged), missing, len(unknown), undecided


def _received(events: Sequence[Event]) -> Iterator[tuple[Event, Any]]:
    """Every delivery, in the order of each consumer."""
    answered = [event for event in events if event.what in RECEIVES and event.status == OK and event.told]
    for event in sorted(answered, key=attrgetter("call_ns")):
        for message in event.value if event.what == "drain" else (event.value,):
            yield event, element(message)


def _was_drained(events: Sequence[Event]) -> bool:
    """Whether somebody found it empty after the last message had been sent.

    Where the rest was received at the end (`final`), at one node after the other, the last of these receives tells.
    """
    last_ns = max((event.return_ns or event.call_ns for event in events if event.what in SENDS), default=0)
    final = [event for event in events if event.final and event.what in RECEIVES]
    return any(
        event.call_ns >= last_ns and _left_it_empty(event)
        for event in ([max(final, key=lambda event: event.call_ns)] if final else events)
    )


def _left_it_empty(event: Event) -> bool:
    return (event.what == "drain" and event.status == OK) or (event.what in RECEIVES and _found_nothing(event))


def _found_nothing(event: Event) -> bool:
    if event.status == FAIL:
        return EMPTY.fullmatch(error_name(event.error)) is not None
    return event.status == OK and not event.told


class QueueChecker(Checker):
    signs = ("enqueue", "dequeue", "send", "receive")

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        in_order, linearizable = asked.claims != NO_LOST_WRITES, asked.claims == LINEARIZABLE and asked.timed
        own = assess_each_key(
            events, partial(assess, in_order=in_order, linearizable=linearizable, start_ns=asked.start_ns)
        )
        found = with_loss_counts(own, losses(events).assess(asked.start_ns))
        if in_order and not linearizable:
            found.not_checked += ("receives that found the queue empty",)
        if in_order:
            found.not_checked += ("the order of messages of different producers", "exactly-once delivery")
        if found.writes.lost is not None:  # duplicates are counted, and allowed: delivery is at least once
            found.writes = replace(found.writes, duplicated=redelivered(events))
            found.evidence["duplicated_writes"] = found.writes.duplicated
        return [found]

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_keys_unpacked(list(events), values_may_be_pairs=True)

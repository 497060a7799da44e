"""How many messages the queues held at a moment. A kill can lose only those, however busy the users were."""

from collections.abc import Sequence

from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories.operations import OK


def queued_at(events: Sequence[Event], moment_ns: int) -> int:
    """Count the messages that had been acknowledged, and not yet received."""
    done = [one for one in events if one.status == OK and end_ns(one) <= moment_ns]
    received = {(one.key, repr(one.value)) for one in done if one.what == "receive" and one.told}
    return sum(one.what == "send" and (one.key, repr(one.value)) not in received for one in done)

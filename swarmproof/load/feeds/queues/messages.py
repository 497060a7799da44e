"""What a process with users and the master say about a queue.

The items go to the master by the courier, in order and exactly once. An answer may be lost or repeated. As with other
feeds, a question is then asked again under its number, and gets the same rows. Unlike there, the master keeps a
question to an empty queue until it has a row.
"""

from typing import Final, NamedTuple

#: The kinds of items, and their values.
PUT: Final = "put"  # a row
WANT: Final = "want"  # a `QueueQuestion`
TAKEN: Final = "taken"  # how many more of the delivered rows users have got, and how many rows are now in use
UNUSED: Final = "unused"  # a delivered row whose user no longer waits
CLOSE: Final = "close"  # the number of the last answer that the worker has read; it reads no more

#: Locust's message from the master, with the kinds of notices and their values.
NOTICE: Final = "swarmproof_queue_notice"
ANSWER: Final = "answer"  # a `QueueAnswer`
FULL: Final = "full"  # whether the queue is full; that holds for FULL_FOR_S, unless it is repeated
POLL: Final = "poll"  # the number of a round; see `ending`
END: Final = "end"  # the version of the worker's reply, and the user class or None
#: Locust's message with the reply to a poll.
IDLE: Final = "swarmproof_queue_idle"

FULL_FOR_S: Final = 2.0
#: In place of a worker's id, for the master's own process.
LOCAL: Final = "local"


class QueueQuestion(NamedTuple):
    """It is sent again under its number whenever the users that wait have changed."""

    number: int
    wanted: int
    #: Whether it is to be answered even without rows.
    is_urgent: bool
    #: Whether its answer may have been lost.
    is_repeated: bool = False


class QueueAnswer(NamedTuple):
    number: int
    rows: list[bytes]
    #: Whether no row was left after these.
    is_empty: bool

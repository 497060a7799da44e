"""The runs that have queues at a RabbitMQ cluster. AMQP cannot list queues, so one queue of ours holds the list.

An entry is a message with a run's mark, and its note or the name of one of its queues. Entries are read without being
acknowledged, so they return to the queue when the channel closes.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

#: All our queues begin with it: whatever else is there is never touched.
PREFIX: Final = "swarmproof."
REGISTRY: Final = f"{PREFIX}runs"
PERSISTENT: Final = 2
# A queue that nobody has used for so long goes: each run makes its own.
UNUSED_MS: Final = 24 * 3600 * 1000
#: These arguments override a policy of the owner's that would route our dropped messages to a dead letter queue.
NO_DEAD_LETTERS: Final = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": f"{PREFIX}nowhere"}
MAX_ENTRIES: Final = 100_000
_NOTE: Final = f"{PREFIX}note"
_QUEUE: Final = f"{PREFIX}queue"


def workload_queue(mark: str) -> str:
    """The queue of the built-in workload. It needs no entry, so the load does not depend on the registry's node."""
    return f"{PREFIX}{mark}/queue"


class Registry:
    """Each step takes a channel of its own, because an error closes it."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection

    def check_access(self, mark: str) -> None:
        """Raise if the user may not read or configure the run's queues. Only queues that do not exist are tried."""
        from amqp.exceptions import NotFound

        for name in (workload_queue(mark), REGISTRY):
            if not self._exists(name):
                with suppress(NotFound), self._channel() as channel:
                    channel.basic_get(name)
                self._delete_if_empty(name)

    def set_note(self, mark: str, note: str) -> None:
        """Replace the run's note."""
        with self._channel() as channel:
            old = [entry for entry in self._entries(channel) if (entry.type, entry.correlation_id) == (_NOTE, mark)]
            self._add(channel, _NOTE, mark, note)
            for entry in old:
                channel.basic_ack(entry.delivery_tag)

    def add_queue(self, mark: str, name: str) -> None:
        """Record a queue that the run is about to create."""
        if name != workload_queue(mark) and not self._exists(name):
            with self._channel() as channel:
                self._add(channel, _QUEUE, mark, name)

    def notes(self) -> dict[str, str]:
        """The latest note of each run, by mark."""
        with self._channel() as channel:
            return {entry.correlation_id: entry.body for entry in self._entries(channel) if entry.type == _NOTE}

    def remove(self, mark: str) -> list[str]:
        """Delete the run's queues, its entries, and the registry if that is then empty. Returns the queues' names."""
        deleted = self._delete([workload_queue(mark)])
        with self._channel() as channel:
            entries = [entry for entry in self._entries(channel) if entry.correlation_id == mark]
            names = {entry.body for entry in entries if entry.type == _QUEUE}
            deleted += self._delete(sorted(name for name in names if name.startswith(f"{PREFIX}{mark}/")))
            for entry in entries:
                channel.basic_ack(entry.delivery_tag)
            # Requeue the other runs' entries on this channel, so that the server does it before it looks.
            channel.basic_recover_async(requeue=True)
            if entries and not channel.queue_declare(REGISTRY, passive=True).message_count:
                deleted += self._delete_if_empty(REGISTRY)
        return deleted

    def _add(self, channel: Any, kind: str, mark: str, text: str) -> None:
        from amqp import Message

        # A quorum queue would drop an entry that has been read too often.
        arguments = {"x-queue-type": "classic", "x-expires": UNUSED_MS, **NO_DEAD_LETTERS}
        channel.queue_declare(REGISTRY, durable=True, auto_delete=False, arguments=arguments)
        entry = Message(text, type=kind, correlation_id=mark, content_encoding="utf-8", delivery_mode=PERSISTENT)
        channel.basic_publish(entry, routing_key=REGISTRY, mandatory=True)

    def _entries(self, channel: Any) -> Iterator[Any]:
        for _ in range(MAX_ENTRIES if self._exists(REGISTRY) else 0):
            entry = channel.basic_get(REGISTRY)
            if entry is None:
                return
            if entry.properties.get("type") in (_NOTE, _QUEUE):
                yield entry

    def _exists(self, name: str) -> bool:
        from amqp.exceptions import NotFound

        try:
            with self._channel() as channel:
                channel.queue_declare(name, passive=True)
        except NotFound as error:
            if "no queue" not in str(error):  # it exists, on a node that is down
                raise
            return False
        return True

    def _delete(self, names: list[str]) -> list[str]:
        existing = [name for name in names if self._exists(name)]
        with self._channel() as channel:
            for name in existing:
                channel.queue_delete(name)
        return existing

    def _delete_if_empty(self, name: str) -> list[str]:
        from amqp.exceptions import PreconditionFailed

        with suppress(PreconditionFailed), self._channel() as channel:
            channel.queue_delete(name, if_empty=True)
            return [name]
        return []

    @contextmanager
    def _channel(self) -> Iterator[Any]:
        """After an error of the connection, closing the channel would only wait for another timeout."""
        from amqp.exceptions import ChannelError

        channel = self._connection.channel()
        try:
            yield channel
        except ChannelError:
            channel.close()  # the library has reopened it
            raise
        channel.close()

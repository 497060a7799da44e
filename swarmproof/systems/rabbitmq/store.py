"""RabbitMQ, through py-amqp: one connection to one server, which passes on what belongs to another one's queue.

A message is sent once it is confirmed. One that is received is acknowledged at once; if that does not arrive, the
message comes again.

A queue is classic, as RabbitMQ makes them, or with `quorum_queues` a quorum queue.
"""

from typing import Any, ClassVar, Final

from swarmproof.systems.rabbitmq.registry import NO_DEAD_LETTERS, PERSISTENT, PREFIX, REGISTRY, UNUSED_MS, Registry
from swarmproof.targets.stores.store import Node, Preflight, Store

ACCOUNT: Final = "guest"
CONNECT_WITHIN_S: Final = 2.0
_NO_REQUEST: Final = (0, 0)


class RabbitMqStore(Store):
    """One connection to one server, and a channel."""

    #: Whether queues are quorum queues.
    quorum_queues: bool = False
    load_options: ClassVar[tuple[str, ...]] = ("quorum_queues",)
    url_parameters = (
        *("heartbeat", "connection_timeout", "channel_max", "frame_max"),
        *("auth_mechanism", "server_name_indication", "name"),
    )
    supports_tls = True

    def __init__(self) -> None:
        self._channel: Any = None
        self._declared: set[str] = set()

    @classmethod
    def check_url(cls, node: Node) -> None:
        from swarmproof.systems.rabbitmq.connection import check_parameters

        check_parameters(node)

    def connect(self, node: Node) -> Any:
        from swarmproof.systems.rabbitmq.connection import AmqpConnection

        connection = AmqpConnection(node, ACCOUNT, node.timeout_s or CONNECT_WITHIN_S)
        self._channel = connection.open_channel()
        return connection

    def disconnect(self) -> None:
        """Without a farewell, which a server that stands still would not answer."""
        self.connection.collect()

    def preflight(self) -> Preflight:
        Registry(self.connection).check_access(self.run_mark)
        policies = (
            f"AMQP does not show policies: if one sets message-ttl or max-length for {PREFIX}* queues, "
            "expired and dropped messages count as lost"
        )
        return Preflight([f"queues {PREFIX}{self.run_mark}/*", f"queue {REGISTRY}"], [policies], "broker")

    def register_run(self, mark: str, note: str) -> None:
        Registry(self.connection).set_note(mark, note)

    def list_runs(self) -> dict[str, str]:
        return Registry(self.connection).notes()

    def remove_run(self, mark: str) -> list[str]:
        return [f"queue {name}" for name in Registry(self.connection).remove(mark)]

    def send(self, queue: str, message: str) -> None:
        import amqp

        name = self._declare(queue)
        self._channel.basic_publish(
            amqp.Message(message.encode(), delivery_mode=PERSISTENT), routing_key=name, mandatory=True
        )

    def receive(self, queue: str) -> str | None:
        found = self._channel.basic_get(self._declare(queue))
        if found is None:
            return None
        self._channel.basic_ack(found.delivery_tag)
        return found.body.decode() if isinstance(found.body, bytes) else str(found.body)

    def is_refusal(self, error: BaseException) -> bool:
        """What a server answers to a request comes in place of it: it returns the message, or closes the channel.

        Channels that are closed for another reason name no request.
        """
        import amqp

        if isinstance(error, amqp.exceptions.MessageNacked):
            return self.quorum_queues  # a mirrored queue may have it all the same
        return isinstance(error, amqp.exceptions.ChannelError) and error.method_sig not in (None, _NO_REQUEST)

    def _declare(self, queue: str) -> str:
        """Its name at the server, where it is from now on."""
        own = f"{self.run_mark}/" if self.run_mark else ""
        name = PREFIX + own + queue.removeprefix(own)
        if name not in self._declared:
            arguments: dict[str, Any] = {"x-expires": UNUSED_MS}
            if self.run_mark:
                Registry(self.connection).add_queue(self.run_mark, name)
                arguments |= NO_DEAD_LETTERS
            if self.quorum_queues:
                arguments["x-queue-type"] = "quorum"
            self._channel.queue_declare(name, durable=True, auto_delete=False, arguments=arguments)
            self._declared.add(name)
        return name

"""Adds up readings of connections to one `HopRow` a second. The supervisor's traffic watch reads the sockets."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.records.hops import HANDSHAKE_SEGMENTS, Hop, HopFigures, HopInstances, HopRow
from swarmproof.records.run.traffic import LOAD
from swarmproof.supervisor.watch.hops.connections import ObservedConnection, awaits_reply, is_in_step
from swarmproof.targets.runtime.sockets.socket_tables import ESTABLISHED, SYN_SENT, InetSocket, as_client

#: A run with more is no longer a map.
MAX_HOPS: Final = 100
#: This bounds the record. Further pairs of instances count only for their services.
MAX_PARTS: Final = 100
#: A service notices within this time that a caller has closed its connection, unless it is busy with its call.
_CLOSING_MS: Final = 50
#: The kernel's clock is coarse, and a socket is read some time after its dump has begun.
_IMPRECISION_MS: Final = 250
#: The sizes of one service's greeting vary with its signature, and with resumed sessions.
_GREETING_VARIES_BYTES: Final = 4
_MAX_GREETINGS: Final = 8
#: The empty record that ends a FastCGI request.
_FASTCGI_END_BYTES: Final = 8
#: The message that ends a TLS session has 24 or 31 bytes, and the counters include the connection's open and close.
_FAREWELL_BYTES: Final = 33


class HopRoute(NamedTuple):
    """The hop to which a connection belongs."""

    hop: Hop
    #: It leads from one of the run's links to the service. Its calls are counted where they entered the link.
    is_behind_link: bool = False
    instances: HopInstances = HopInstances()


class HopCounter:
    """Not thread-safe."""

    def __init__(self, now_ns: int) -> None:
        #: Since the last row: totals in the rates, and the sums of the readings in the other figures.
        self._sums: dict[Hop, dict[HopInstances, HopFigures]] = {}
        self._parts = 0
        self._begin_ns, self._readings = now_ns, 0
        self._is_thinned = False
        #: When the load began, once it has.
        self.load_ns = 0
        #: By service, how many bytes a new connection had received when its first call turned out to be unanswered.
        self._greetings: dict[str, list[int]] = defaultdict(list)

    def add_open(
        self,
        route: HopRoute,
        connection: ObservedConnection,
        client: InetSocket,
        server: InetSocket | None,
        now_ns: int,
    ) -> None:
        """Add one of a reading's open connections. `server` is its other end, if that is on this machine."""
        if (figures := self._sums_of(route)) is None:
            return
        old = connection.previous
        is_unaccepted = server.state == ESTABLISHED and not server.inode if server else _is_connecting(client)
        is_unread = is_unaccepted or (server is not None and server.unread_bytes > 0)
        figures.unaccepted += is_unaccepted
        figures.unread += is_unread and not (server and _has_left_only_the_end(server))
        if route.is_behind_link:
            return
        figures.connections += 1
        # Not by segments, which also count the retransmissions to a service that is cut off.
        has_news = old is None or old.received_bytes != client.received_bytes or old.sent_bytes != client.sent_bytes
        has_sent_last = connection.is_waiting(client)
        if has_news and route.hop.caller != LOAD:  # the load's own records show which of its messages are one-way
            connection.is_one_way = has_sent_last and connection.may_expect_no_reply(client)
        is_call = is_unread or (has_sent_last and not connection.is_one_way)
        is_call = is_call or self._has_only_greeting(route.hop, client)
        is_waiting = is_call and (is_unread or not self._predates_load(client, now_ns))
        if is_waiting:
            # The two ends are not read at the same moment, so the server's may have a later call.
            age_ms = min(client.last_sent_ms, server.last_received_ms) if server else client.last_sent_ms
            since_ns = now_ns - age_ms * NS_PER_MS if client.segments_out else now_ns
            was_connecting = old is not None and _is_connecting(old) and not client.segments_in
            is_same_call = connection.was_waiting and (was_connecting or not has_news)
            connection.waiting_since_ns = min(since_ns, connection.waiting_since_ns) if is_same_call else since_ns
            figures.add_unanswered((now_ns - connection.waiting_since_ns) // NS_PER_MS)
        if has_news:
            self._compare(route.hop, figures, connection, client, is_waiting)
        if has_news or is_waiting != connection.was_waiting:
            self._count(figures, connection, is_waiting, 1)
        connection.previous, connection.was_waiting = client, is_waiting

    def add_abandoned(self, route: HopRoute, server: InetSocket) -> None:
        """Add a connection of a reading that only the service still has open."""
        client = as_client(server)
        is_unread = not server.inode or server.unread_bytes > 1  # the caller's close counts as one byte
        # With TLS 1.3, the service's session tickets often follow the first call.
        may_be_first = client.segments_out <= HANDSHAKE_SEGMENTS + 1 and client.last_received_ms >= _CLOSING_MS
        is_waiting = is_unread or awaits_reply(client) or (may_be_first and _ended_together(client))
        if is_waiting and client.segments_out and (sums := self._sums_of(route)):
            if not route.is_behind_link:  # a link keeps the caller's connection until the service ends its own
                sums.add_unanswered(client.last_sent_ms)
                sums.gone += 1
            sums.unread += is_unread and not _has_left_only_the_end(server)
            sums.unaccepted += not server.inode

    def add_closed(self, route: HopRoute, connection: ObservedConnection, client: InetSocket, weight: int) -> None:
        """Add the final counters of either end. Only one connection in `weight` is reported."""
        if route.is_behind_link or (sums := self._sums_of(route)) is None:
            return
        self._is_thinned |= weight > 1
        is_waiting = awaits_reply(client)
        self._learn_greeting(route.hop, connection, client)
        self._count(sums, connection, is_waiting, weight)

    def add_unix(self, routes: Mapping[HopRoute, HopFigures]) -> None:
        """Add a reading's connections through Unix sockets."""
        for route, figures in routes.items():
            if sums := self._sums_of(route):
                sums.add(figures)

    def note_lost_reports(self) -> None:
        self._is_thinned = True

    def end_reading(self, now_ns: int) -> HopRow | None:
        """Return the row that this reading completes, if it is the first in its second."""
        self._readings += 1
        if now_ns // NS_PER_S == self._begin_ns // NS_PER_S or now_ns - self._begin_ns < NS_PER_S // 4:
            return None
        row = HopRow(self._begin_ns, now_ns, is_thinned=self._is_thinned)
        for hop, parts in self._sums.items():
            figures = row.hops[hop] = HopFigures()
            for instances, sums in parts.items():
                figures.add(means := self._means(sums, row.length_s))
                if any(instances):
                    figures.by_instance[instances] = means
        self._sums, self._parts, self._begin_ns, self._readings, self._is_thinned = {}, 0, now_ns, 0, False
        return row

    def _means(self, sums: HopFigures, length_s: float) -> HopFigures:
        figures = HopFigures()
        figures.add(sums, 1 / self._readings)
        figures.calls_per_s = sums.calls_per_s / length_s
        figures.replies_per_s = sums.replies_per_s / length_s
        figures.opened_per_s = sums.opened_per_s / length_s
        return figures

    def _sums_of(self, route: HopRoute) -> HopFigures | None:
        if (parts := self._sums.get(route.hop)) is None:
            if len(self._sums) >= MAX_HOPS:
                return None
            parts = self._sums[route.hop] = {}
        instances = route.instances if route.instances in parts or self._parts < MAX_PARTS else HopInstances()
        if (sums := parts.get(instances)) is None:
            sums = parts[instances] = HopFigures()
            self._parts += any(instances)
        return sums

    @staticmethod
    def _count(figures: HopFigures, connection: ObservedConnection, is_waiting: bool, weight: int) -> None:
        calls, replies = connection.count(is_waiting)
        figures.calls_per_s += weight * calls
        figures.replies_per_s += weight * replies
        figures.opened_per_s += weight * (not connection.is_counted)
        connection.is_counted = True

    def _compare(
        self, hop: Hop, figures: HopFigures, connection: ObservedConnection, new: InetSocket, is_waiting: bool
    ) -> None:
        old = connection.previous
        if old is None or old.segments_out <= HANDSHAKE_SEGMENTS + 1:  # a handshake is not in step either
            self._learn_greeting(hop, connection, new)
            return
        sent, received = new.segments_out - old.segments_out, new.segments_in - old.segments_in
        figures.busy += 1
        figures.irregular += not is_in_step(sent, received, is_waiting - connection.was_waiting)

    def _learn_greeting(self, hop: Hop, connection: ObservedConnection, new: InetSocket) -> None:
        """A new connection that seemed answered has got more without asking, so it had only got a greeting.

        With TLS 1.3, the session tickets follow the first call, and look like its reply.
        """
        old = connection.previous
        if old is None or connection.was_waiting or not 2 <= old.segments_out <= HANDSHAKE_SEGMENTS + 1:
            return
        may_have_ended = new.state != ESTABLISHED and new.sent_bytes - old.sent_bytes <= _FAREWELL_BYTES
        has_not_asked = new.segments_out == old.segments_out or may_have_ended
        is_greeting = has_not_asked and new.received_bytes - old.received_bytes > _FAREWELL_BYTES
        if is_greeting and old.received_bytes not in (known := self._greetings[hop.callee]):
            known[:] = [*known[1 - _MAX_GREETINGS :], old.received_bytes]

    def _predates_load(self, client: InetSocket, now_ns: int) -> bool:
        """Whether no request can have caused its last message, such as a subscription or the end of a handshake."""
        sent_ns = now_ns - (client.last_sent_ms - _IMPRECISION_MS) * NS_PER_MS
        return bool(self.load_ns) and sent_ns < self.load_ns

    def _has_only_greeting(self, hop: Hop, client: InetSocket) -> bool:
        if not 2 <= client.segments_out <= HANDSHAKE_SEGMENTS + 1:
            return False
        sizes = self._greetings.get(hop.callee, ())
        return any(abs(client.received_bytes - size) <= _GREETING_VARIES_BYTES for size in sizes)


def _has_left_only_the_end(server: InetSocket) -> bool:
    """Whether it has read a call but for its end, as php-fpm has while it works on one."""
    unread_bytes = server.unread_bytes - (server.state != ESTABLISHED)
    return unread_bytes == _FASTCGI_END_BYTES and server.received_bytes > server.unread_bytes


def _is_connecting(client: InetSocket) -> bool:
    """Whether the service's kernel has taken nothing yet. With a full queue, it may still complete the handshake."""
    is_ignored = client.unacknowledged_bytes > 0 and client.acknowledged_bytes <= 1 and not client.segments_in
    return client.state == SYN_SENT or is_ignored


def _ended_together(client: InetSocket) -> bool:
    return abs(client.last_sent_ms - client.last_received_ms) < _CLOSING_MS

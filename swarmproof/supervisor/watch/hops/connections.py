"""What the counters of one TCP connection say about its calls, without any knowledge of its protocol.

A connection has an unanswered call if the caller was the last to send data. Its calls are estimated from its data
segments, since a message that is written at once is one segment on loopback. Neither holds if it carries several
calls at a time, which shows in counters that do not advance in step.
"""

from dataclasses import dataclass
from typing import Final

from swarmproof.records.hops import HANDSHAKE_SEGMENTS
from swarmproof.targets.runtime.sockets.socket_tables import ESTABLISHED, InetSocket

#: Linux delays the acknowledgement of data by at least 40 ms, unless an answer carries it.
_DELAYED_ACK_MS: Final = 25
#: It delays it by less than this. A later one answers a keep-alive probe, which follows at least a second of silence.
_LATEST_ACK_MS: Final = 500
#: A message follows another at once within the longest tick of the kernel's clock.
_AT_ONCE_MS: Final = 10
#: Headers and body are often written separately.
_SEGMENTS_IN_A_MESSAGE: Final = (1, 2)


def awaits_reply(client: InetSocket) -> bool:
    """Whether the caller's data came last."""
    if not (client.segments_out and client.segments_in):
        return bool(client.segments_out)
    if client.last_sent_ms != client.last_received_ms:
        return client.last_sent_ms < client.last_received_ms
    # Both were in one tick of the kernel's clock, as a reply and the next call of a transaction are. A reply would have
    # acknowledged the call at once. After a close, the acknowledgement is that of the close.
    is_late = _DELAYED_ACK_MS <= client.last_sent_ms - client.last_ack_ms < _LATEST_ACK_MS
    return client.state == ESTABLISHED and (is_late or client.unacknowledged_bytes > 0)


@dataclass(slots=True)
class ObservedConnection:
    """One connection, as far as it has been read."""

    caller: str
    address: str
    cookie: int | None
    #: That of the server's end, if it has been read.
    server_cookie: int | None = None
    #: The caller's data segments.
    sent: int = 0
    received: int = 0
    #: What has been counted of it.
    calls: int = 0
    replies: int = 0
    is_counted: bool = False
    #: The last reading of the caller's end, and whether a call was unanswered then.
    previous: InetSocket | None = None
    was_waiting: bool = False
    #: The caller's data came last then, but the segments suggested that it expects no reply.
    is_one_way: bool = False
    #: The caller's segments, sent and received, and `awaits_reply`, at the last reading that left no doubt.
    certain: tuple[int, int, bool] = (0, 0, False)
    #: When the unanswered call began, which the kernel forgets if it has to send it again.
    waiting_since_ns: int = 0

    def is_waiting(self, client: InetSocket) -> bool:
        """Like `awaits_reply`, but earlier readings decide if the last data in both directions came in one tick.

        That is usual for a caller that sends its next call as soon as it has a reply.
        """
        sent, received, previous = client.segments_out, client.segments_in, self.previous
        is_waiting = awaits_reply(client)
        if is_waiting or client.last_sent_ms != client.last_received_ms:
            if is_waiting or sent > HANDSHAKE_SEGMENTS + 1:  # before that, a greeting may look like a reply
                self.certain = sent, received, is_waiting
            return is_waiting
        if previous is None:
            return False
        if sent == previous.segments_out:
            return self.was_waiting and received == previous.segments_in
        # The kernel of a service that answers quickly lets the replies carry its acknowledgements.
        acknowledgements = client.all_segments_in - received - (previous.all_segments_in - previous.segments_in)
        if 2 * acknowledgements < sent - previous.segments_out:
            return False
        if acknowledgements < 2 and not (self.was_waiting or self.certain[2]):
            return False  # it may have answered a keep-alive probe
        if sent <= HANDSHAKE_SEGMENTS + 1 and not self.certain[2]:
            return False
        per_call, per_reply = 1 + (sent > 1.5 * received), 1 + (received > 1.2 * sent)
        old_sent, old_received, was_waiting = self.certain
        return was_waiting + (sent - old_sent) / per_call - (received - old_received) / per_reply == 1

    def may_expect_no_reply(self, client: InetSocket) -> bool:
        """Whether the caller's last message, which is new since the previous reading, may be no call.

        Such a message follows the service's data at once. It closes a prepared statement, or acknowledges a push.
        """
        previous = self.previous
        if previous is None or not 0 <= client.last_received_ms - client.last_sent_ms <= _AT_ONCE_MS:
            return False
        sent, received = client.segments_out - previous.segments_out, client.segments_in - previous.segments_in
        was_at_rest = not (self.was_waiting or self.is_one_way)
        # Beyond this share, the calls may rather have two segments each.
        has_surplus = received + was_at_rest < sent <= 1.5 * received
        return has_surplus or (0 < sent == received and self._had_all_replies(previous))

    def _had_all_replies(self, previous: InetSocket) -> bool:
        """Whether the service owed nothing then, so that as many new segments on each side began with its own."""
        if self.was_waiting or self.is_one_way:
            return self.is_one_way
        may_be_greeting = 2 <= previous.segments_out <= HANDSHAKE_SEGMENTS + 1
        # With longer replies, the new segments may as well be calls and their replies.
        return 0 < previous.segments_in == previous.segments_out and not may_be_greeting

    def count(self, is_waiting: bool) -> tuple[int, int]:
        """Return the calls and replies since the last count. The side with fewer segments is nearer to the truth."""
        calls = max(min(self.sent, self.received + is_waiting), self.calls)
        replies = max(min(calls - is_waiting, self.received), self.replies)
        new = calls - self.calls, replies - self.replies
        self.calls, self.replies = calls, replies
        return new


def is_in_step(sent: int, received: int, change_of_waiting: int) -> bool:
    """Whether these new segments can be whole calls and replies that alternate. The last is -1, 0 or 1."""
    return any(
        received % per_reply == 0 and sent == per_call * (received // per_reply + change_of_waiting)
        for per_call in _SEGMENTS_IN_A_MESSAGE
        for per_reply in _SEGMENTS_IN_A_MESSAGE
    )

"""Follows the pushes of one route to one user, to notice when the next one is overdue."""

from dataclasses import dataclass
from typing import Protocol

from swarmproof.records.service.rhythm import HISTORY, LONG_NS, overdue_after_ns


class StreamOfPushes(Protocol):
    #: Whether the script waits for it. Otherwise messages may have arrived that it has not read yet.
    is_awaited: bool


@dataclass(slots=True)
class RoutePeers:
    """The users that get the pushes of one route regularly, and the sum of their longest gaps."""

    users: int = 0
    longest_ns: int = 0
    #: Whether any user has got it twice on one connection, so that it is no greeting.
    has_repeated: bool = False


@dataclass(slots=True)
class PushRhythm:
    """The pushes of one route to one user. Time counts only while the user listens."""

    name: str
    last_ns: int
    peers: RoutePeers
    #: Its part in `peers.longest_ns`.
    shared_ns: int = 0
    #: The longest ordinary gap, and the sum of the gaps until the pushes were regular.
    usual_ns: int = 0
    history_ns: int = 0
    is_regular: bool = False
    #: Since when the user has not been listening, and for how long it had not before that since `last_ns`.
    paused_ns: int = 0
    excused_ns: int = 0
    #: What the user must listen to again to end the pause; None for any push.
    topic: object = None
    #: The streamed response that brings them, if any.
    stream: StreamOfPushes | None = None
    #: The latest silence that ended by itself, without a failure or a new connection.
    lull_ns: int = 0
    #: Until when a push may only be the snapshot that follows a reconnection, and the latest push before that.
    snapshot_until_ns: int = 0
    earlier_ns: int = 0
    #: When the script left these pushes or the server ended them, and the topic that asks for them again.
    left_ns: int = 0
    left_topic: object = None

    @property
    def news_ns(self) -> int:
        """The latest push that cannot have been such a snapshot."""
        return self.last_ns if self.last_ns > self.snapshot_until_ns else self.earlier_ns

    def expect_snapshot(self, at_ns: int) -> None:
        self.earlier_ns, self.snapshot_until_ns = self.news_ns, at_ns + LONG_NS

    def is_listening(self, now_ns: int) -> bool:
        """Being stopped also ends a user's listening, so a pause that has only just begun does not count."""
        return not 0 < self.paused_ns < now_ns - LONG_NS

    def silence_ns(self, now_ns: int) -> int:
        return (self.paused_ns or now_ns) - self.last_ns - self.excused_ns

    def is_overdue(self, now_ns: int) -> bool:
        """Among many users with random gaps, some have seen only short ones. They adopt their peers' average."""
        if not self.is_regular or self.silence_ns(now_ns) <= overdue_after_ns(self.usual_ns):
            return False
        self.usual_ns = max(self.usual_ns, self.peers.longest_ns // self.peers.users)
        return self.silence_ns(now_ns) > overdue_after_ns(self.usual_ns)

    @property
    def is_up_to_date(self) -> bool:
        return self.stream is None or self.stream.is_awaited

    def learn(self, gap_ns: int) -> None:
        self.usual_ns = max(self.usual_ns, gap_ns)
        if not self.is_regular:
            self.history_ns += gap_ns
            self.is_regular = self.history_ns >= LONG_NS and self.history_ns > (HISTORY - 1) * self.usual_ns
            self.peers.users += self.is_regular
            gap_ns = self.usual_ns
        if self.is_regular and gap_ns > self.shared_ns:
            self.peers.longest_ns += gap_ns - self.shared_ns
            self.shared_ns = gap_ns

    def learn_lull(self, silence_ns: int) -> None:
        """One lull may be a fault, but a second one shows that the pushes come in phases."""
        self.usual_ns, self.lull_ns = max(self.usual_ns, min(self.lull_ns, silence_ns)), silence_ns

    def leave(self, at_ns: int, topic: object) -> None:
        """No further push is due. That does not apply if the script has already come back and listened in vain."""
        if self.left_ns < self.last_ns and not self.excused_ns:
            self.left_ns, self.left_topic = max(at_ns, self.last_ns), topic

    def ask_again(self, topic: object) -> None:
        if self.left_topic in (None, topic):
            self.left_ns = 0

    def open_wait_ns(self, now_ns: int) -> int:
        """Return for how long the user has listened since the latest push; 0 if it left them before it was stopped."""
        if self.last_ns <= self.left_ns < now_ns - LONG_NS:
            return 0
        return max(min(self.paused_ns or now_ns, now_ns) - self.last_ns - self.excused_ns, 0)

    def pause(self, at_ns: int, topic: object) -> None:
        self.paused_ns, self.topic, self.stream = self.paused_ns or max(at_ns, self.last_ns), topic, None

    def resume(self, at_ns: int) -> None:
        if self.paused_ns:
            self.excused_ns += at_ns - self.paused_ns
            self.paused_ns = 0

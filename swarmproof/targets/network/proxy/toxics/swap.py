"""`swap=5%`: so many whole frames go to another connection of the link, which gives one of its own in return."""

from collections.abc import Sequence

from swarmproof.targets.network.proxy.toxics.kind import FrameKind

# A frame does not wait for another one longer than this: the last reply of a client must arrive.
WITHIN_S = 0.05


class Exchange:
    """Where the streams of one direction of a link meet to swap frames."""

    def __init__(self) -> None:
        self._waiting: tuple[Swap, bytes] | None = None

    def offer(self, swap: Swap, frame: bytes, now_s: float) -> bytes | None:
        """A frame in return for this one, from another stream; None: it waits."""
        if self._waiting is None or self._waiting[0] is swap:
            kept, self._waiting = self._waiting, (swap, frame)
            return kept[1] if kept is not None else None
        other, theirs = self._waiting
        self._waiting = None
        swap.stream.hits[swap.name] += 1
        other.stream.put(frame, now_s)
        other.stream.wake()
        return theirs

    def waits_for(self, swap: Swap) -> bool:
        return self._waiting is not None and self._waiting[0] is swap

    def take_back(self, swap: Swap) -> bytes | None:
        """The frame of this stream that still waits."""
        if self._waiting is None or self._waiting[0] is not swap:
            return None
        (_, frame), self._waiting = self._waiting, None
        return frame


class Swap(FrameKind):
    name = "swap"
    example = "swap=5%"

    def on_frame(self, frame: bytes, now_s: float) -> Sequence[bytes]:
        if not self.hits_by_share():
            return (frame,)
        self.stream.changed += 1
        returned = self.stream.exchange.offer(self, frame, now_s)
        self.due_s = now_s + WITHIN_S if self.stream.exchange.waits_for(self) else None
        return () if returned is None else (returned,)

    def given_back(self) -> bytes | None:
        self.due_s = None
        return self.stream.exchange.take_back(self)

"""One direction of one connection under toxics: bytes in, bytes out later, fewer, more, or changed.

    whole frames (drop, duplicate, reorder, swap) -> bytes (reset, corrupt, limit_data) -> when they leave (latency ...)

What each toxic does stands in its file in `toxics/`. No sockets and no clock: `feed` and `ready` get the time. The
order of bytes is kept (TCP never changes it), only whole frames change places, and only when asked to.
"""

import random
import struct
from collections import Counter, deque
from collections.abc import Callable, Iterable

from swarmproof.targets.network.proxy.buffers import BASE_WINDOW_BYTES, ENTRY_BYTES, window_bytes
from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.swap import Exchange
from swarmproof.targets.network.proxy.toxics.table import TOXICS, needs_frames

# Larger frames are passed on without being looked at as a whole.
MAX_FRAME_BYTES = 1024 * 1024
LENGTH_BYTES = 4
_LENGTH = struct.Struct(">I")


class FrameTracker:
    """Follows `u32 length | body` frames through a stream without keeping them: where does the next one begin?"""

    __slots__ = ("_header", "_left")

    def __init__(self) -> None:
        self._header = b""
        self._left = 0

    def skip(self, data: bytes) -> None:
        """`data` passes."""
        position, end = 0, len(data)
        while position < end:
            if self._left:
                step = min(self._left, end - position)
                self._left -= step
                position += step
                continue
            step = min(LENGTH_BYTES - len(self._header), end - position)
            self._header += data[position : position + step]
            position += step
            if len(self._header) == LENGTH_BYTES:
                (self._left,) = _LENGTH.unpack(self._header)
                self._header = b""

    @property
    def rest_bytes(self) -> int | None:
        """Bytes until the next frame begins; None while that is not known (inside a length)."""
        return None if self._header else self._left


class Pipeline:
    """The toxics of one direction at work on one stream. It is thrown away when they change: see `release`."""

    def __init__(
        self,
        toxics: Iterable[Toxic],
        rng: random.Random,
        exchange: Exchange,
        *,
        skip_bytes: int | None = None,
        wake: Callable[[], None] = lambda: None,
    ) -> None:
        """`skip_bytes`: until the next frame begins; None when that is not known: frame toxics leave it alone."""
        # What the toxics see and change.
        self.rng = rng
        self.exchange = exchange
        self.wake = wake
        self.ended = False  # nothing more comes: close when `ready` is empty
        self.ends_with_reset = False
        self.one_by_one = False  # a piece leaves alone, or the kernel would put them together again
        self.changed = 0  # frames and pieces that a toxic changed, added or moved
        self.hits: Counter[str] = Counter()  # kind of toxic -> how often it really did something
        self.lost_bytes = 0
        self.held_bytes = 0

        asked = {toxic.kind: toxic for toxic in toxics}
        self._toxics = [kind(asked[name], self) for name, kind in TOXICS.items() if name in asked]
        self._on_frame = [toxic for toxic in self._toxics if type(toxic).on_frame is not Kind.on_frame]
        self._on_data = [toxic for toxic in self._toxics if type(toxic).on_data is not Kind.on_data]
        self._delaying = [toxic for toxic in self._toxics if type(toxic).leaves_at is not Kind.leaves_at]
        self._most_bytes = min((toxic.most_bytes for toxic in self._toxics if toxic.most_bytes), default=0)
        self._frames = needs_frames(asked.values()) and skip_bytes is not None
        self._skip_bytes = skip_bytes or 0
        self._partial = bytearray()
        self._queue: deque[tuple[float, bytes]] = deque()
        self._last_due_s = 0.0
        self.window_bytes = window_bytes(
            sum(toxic.latency_s for toxic in self._toxics),
            min((toxic.bytes_per_s for toxic in self._toxics), default=0),
        )

    @property
    def memory_bytes(self) -> int:
        return self.held_bytes + len(self._queue) * ENTRY_BYTES + len(self._partial)

    def feed(self, data: bytes, now_s: float) -> None:
        """Bytes from the sender."""
        if self.ended:
            self.lost_bytes += len(data)
            return
        if not self._frames:
            self.put(data, now_s)
            return
        if self._skip_bytes:
            begun, data = data[: self._skip_bytes], data[self._skip_bytes :]
            self._skip_bytes -= len(begun)
            self.put(begun, now_s)
        self._partial += data
        while len(self._partial) >= LENGTH_BYTES:
            (length,) = _LENGTH.unpack_from(self._partial)
            if length > MAX_FRAME_BYTES:  # not such a stream after all
                self._frames = False
                self._release_partial(now_s)
                return
            if len(self._partial) < LENGTH_BYTES + length:
                return
            frames = [bytes(self._partial[: LENGTH_BYTES + length])]
            del self._partial[: LENGTH_BYTES + length]
            for toxic in self._on_frame:
                frames = [passed for frame in frames for passed in toxic.on_frame(frame, now_s)]
            for frame in frames:
                self.put(frame, now_s)

    def put(self, data: bytes, now_s: float) -> None:
        """Bytes that have passed the toxics of frames."""
        if not data or self.ended:
            self.lost_bytes += len(data)
            return
        for toxic in self._on_data:
            data = toxic.on_data(data)
        step = self._most_bytes or len(data)
        for piece, begin in enumerate(range(0, len(data), step)):
            part = data[begin : begin + step]
            due_s = now_s
            for toxic in self._delaying:
                due_s = toxic.leaves_at(due_s, len(part), piece)
            self._last_due_s = max(due_s, now_s, self._last_due_s)  # what came first leaves first
            self._queue.append((self._last_due_s, part))
            self.held_bytes += len(part)

    def ready(self, now_s: float) -> bytes:
        """Return the next data that may leave now. A large window leaves in parts, because joining copies it."""
        self._release_waiting(now_s)
        queue = self._queue
        if not queue or queue[0][0] > now_s:
            return b""
        parts, size = [], 0
        while queue and queue[0][0] <= now_s and size < BASE_WINDOW_BYTES:
            parts.append(queue.popleft()[1])
            size += len(parts[-1])
            if self.one_by_one:
                break
        self.held_bytes -= size
        return b"".join(parts)

    def next_due_s(self) -> float | None:
        """When `ready` has something again; None when nothing is held."""
        times = [self._queue[0][0]] if self._queue else []
        times += [toxic.due_s for toxic in self._on_frame if toxic.due_s is not None]
        return min(times, default=None)

    def release(self) -> bytes:
        """The toxics are taken away: everything that was held, in order."""
        self._on_data, self._delaying, self._most_bytes = [], [], 0
        self._release_waiting(float("inf"))
        self._release_partial(self._last_due_s)
        data = b"".join(part for _, part in self._queue)
        self.discard()
        return data

    def discard(self) -> None:
        """Forget the queued data."""
        self._queue.clear()
        self._partial.clear()
        self.held_bytes = 0

    def _release_waiting(self, now_s: float) -> None:
        """Frames that waited in vain for another go on as they are."""
        for toxic in self._on_frame:
            if toxic.due_s is not None and toxic.due_s <= now_s and (frame := toxic.given_back()) is not None:
                self.put(frame, now_s if now_s < float("inf") else self._last_due_s)

    def _release_partial(self, now_s: float) -> None:
        data = bytes(self._partial)
        self._partial.clear()
        self.put(data, now_s)

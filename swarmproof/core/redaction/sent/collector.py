"""Keeps what the clients of a load process send until it has been searched for secrets, outside the requests' path."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from time import monotonic_ns
from typing import Any, Final

import orjson

from swarmproof.core.redaction.sent.digests import digests_of
from swarmproof.core.redaction.sent.folder import ALWAYS_NS
from swarmproof.core.redaction.sent.scanner import BATCH_BYTES, Scanner

#: The load matters more than the logs, so the search ends for good when so much waits for it.
MAX_WAITING_BYTES: Final = 64 << 20
#: The memory of a piece besides its contents.
_PIECE_BYTES: Final = 100
#: So many pieces are recognized when they are sent again, such as the headers of each user. A larger set would
#: not stay in the processor's cache.
_MAX_SEEN: Final = 1_000
#: A message may contain itself.
_MAX_DEPTH: Final = 64

#: Takes new digests, and the time up to which they are complete. Errors: OSError.
Publish = Callable[[bytes, int], None]
#: Turns a binary message into data with names.
Decode = Callable[[bytes], Any]
_Piece = bytes | tuple[bytes, Decode]


class Collector:
    """Clients call `note` or `note_data` before they send, if `is_on`."""

    def __init__(self) -> None:
        self._publish: Publish = lambda _digests, _complete_ns: None
        self.stop()

    def start(self, publish: Publish) -> None:
        self._publish, self.is_on = publish, True

    def stop(self) -> None:
        """The time that was last published stays, so that a supervisor quotes nothing after an unsearched request."""
        self.is_on = False
        self._scanner = Scanner()
        #: The hashes of recent pieces. A client saves a call if it looks here first.
        self.seen: set[int] = set()
        #: The oldest first, each with the time when it was begun. The last may be `_open`.
        self._batches: deque[tuple[int, list[_Piece]]] = deque()
        self._open: list[_Piece] = []
        self._texts: list[bytes] = []
        self._room_bytes = self._waiting_bytes = 0
        self._steps: Iterator[list[str]] | None = None

    def note(self, piece: bytes, decode: Decode | None = None) -> None:
        """Take a request, or a part of it that has whole headers, a whole query or a whole body."""
        if (fingerprint := hash(piece)) not in self.seen:
            if self._room_bytes <= 0:
                self._begin_batch()
            self.seen.add(fingerprint)
            self._open.append(piece if decode is None else (piece, decode))
            self._room_bytes -= len(piece) + _PIECE_BYTES

    def note_text(self, piece: bytes) -> None:
        """As `note`, but quicker for a short, uncompressed text that is seldom sent twice."""
        if self._room_bytes <= 0:
            self._begin_batch()
        self._texts.append(piece)
        self._room_bytes -= len(piece) + 1

    def note_data(self, data: Any) -> None:
        """Take a message as the script gave it, for an encoding in which names cannot be recognized."""
        self.note(_as_text(data))

    def hide(self, secrets: Iterable[str]) -> None:
        """Take values that are already known to be secrets."""
        if self.is_on:
            self._announce(b"".join(map(digests_of, secrets)))

    def _announce(self, digests: bytes = b"") -> None:
        try:
            self._publish(digests, self._batches[0][0] if self._batches else ALWAYS_NS)
        except OSError:
            self._give_up()

    def _give_up(self) -> None:
        since_ns = self._batches[0][0] if self._batches else monotonic_ns()
        self.stop()
        self._publish(b"", since_ns)

    def _close_batch(self) -> None:
        if self._texts:
            self._open.append(b"\n".join([*self._texts, b""]))
            self._room_bytes -= _PIECE_BYTES
            self._texts.clear()
        if self._open:
            self._waiting_bytes += BATCH_BYTES - self._room_bytes
        self._open, self._room_bytes = [], 0

    def _begin_batch(self) -> None:
        self._close_batch()
        if self._waiting_bytes > MAX_WAITING_BYTES:
            self._give_up()
        if len(self.seen) > _MAX_SEEN:
            self.seen.clear()
        if self.is_on:
            self._room_bytes = BATCH_BYTES
            self._batches.append((monotonic_ns(), self._open))
            if len(self._batches) == 1:
                self._announce()

    def search(self) -> Iterator[None]:
        """Search what has been noted so far, in short steps. Another call may take over between two of them."""
        self._close_batch()
        now_ns = monotonic_ns()
        while self._batches and self._batches[0][0] <= now_ns:
            self._step()
            yield

    def _step(self) -> None:
        self._steps = self._steps or self._scan(self._batches[0][1])
        try:
            secrets = next(self._steps, None)
        except Exception:  # also one of a script's message class
            self._give_up()
            return
        if secrets is None:
            self._steps = None
            self._batches.popleft()
            self._announce()
        elif secrets:
            self.hide(set(secrets))

    def _scan(self, pieces: list[_Piece]) -> Iterator[list[str]]:
        texts = [piece for piece in pieces if isinstance(piece, bytes)]
        self._waiting_bytes -= sum(map(len, texts)) + _PIECE_BYTES * len(pieces)
        for data, decode in [piece for piece in pieces if isinstance(piece, tuple)]:
            self._waiting_bytes -= len(data)
            texts.append(_as_text(decode(data)))
            yield []
        yield from self._scanner.scan(texts)


def _as_text(data: Any) -> bytes:
    if isinstance(data, bytes | str):
        return data if isinstance(data, bytes) else data.encode(errors="replace")
    try:
        text = orjson.dumps(data, _as_json)
    except TypeError:  # such as a key that is no string
        text = orjson.dumps(_as_json(data))
    return text + b"\n"  # a copy, because orjson's result keeps its much larger buffer


def _as_json(data: Any, depth: int = 0) -> Any:
    if depth > _MAX_DEPTH:
        return None
    if isinstance(data, Mapping):
        return {str(_as_json(key)): _as_json(value, depth + 1) for key, value in data.items()}
    if isinstance(data, list | tuple | set):
        return [_as_json(item, depth + 1) for item in data]
    if isinstance(data, bytes | bytearray):
        return data.decode(errors="replace")
    return (data if isinstance(data, str) else repr(data)).encode(errors="replace").decode()


SENT: Final = Collector()

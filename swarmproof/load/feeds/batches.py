"""A stream of items that arrive in order and exactly once, although messages are lost or repeated. It does no I/O.

Items are numbered from 0, and a batch names the number of its first. The receiver acknowledges how many it has. If a
batch begins beyond that, an earlier one was lost, and the sender starts again from the first item that is missing.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

#: Locust takes some milliseconds for a message of this size. A batch ends with the item that reaches either limit.
MAX_BATCH_ITEMS: Final = 1_000
MAX_BATCH_BYTES: Final = 1 << 20


class BatchItem(NamedTuple):
    kind: str
    feed: str
    value: Any

    @property
    def size_bytes(self) -> int:
        return len(self.value) if isinstance(self.value, bytes) else 0


class ItemBatch(NamedTuple):
    first: int
    items: Sequence[BatchItem]


class Receipt(NamedTuple):
    received: int
    has_gap: bool


class BatchOutbox:
    """The sender's side. It keeps each item until that is acknowledged."""

    def __init__(self) -> None:
        self._unsent: deque[BatchItem] = deque()
        self._sent: deque[BatchItem] = deque()
        self._acknowledged = 0
        #: Of the items that it keeps.
        self.size_bytes = 0

    def __len__(self) -> int:
        return len(self._sent) + len(self._unsent)

    def add(self, item: BatchItem) -> None:
        self._unsent.append(item)
        self.size_bytes += item.size_bytes

    def batches(self) -> Iterator[ItemBatch]:
        """Yield the items that have not been sent."""
        while self._unsent:
            first, size_bytes = self._acknowledged + len(self._sent), 0
            items: list[BatchItem] = []
            while self._unsent and len(items) < MAX_BATCH_ITEMS and size_bytes < MAX_BATCH_BYTES:
                items.append(self._unsent.popleft())
                size_bytes += items[-1].size_bytes
            self._sent.extend(items)
            yield ItemBatch(first, items)

    def empty_batch(self) -> ItemBatch:
        """Return a batch whose receipt shows whether all earlier ones have arrived."""
        return ItemBatch(self._acknowledged + len(self._sent), ())

    def rewind(self) -> None:
        """Send everything again that is not acknowledged."""
        self._unsent.extendleft(reversed(self._sent))
        self._sent.clear()

    def on_receipt(self, receipt: Receipt) -> None:
        while self._acknowledged < receipt.received:
            self.size_bytes -= (self._sent or self._unsent).popleft().size_bytes
            self._acknowledged += 1
        if receipt.has_gap:
            self.rewind()


class BatchInbox:
    """The receiver's side."""

    def __init__(self) -> None:
        self._received = 0

    def receive(self, batch: ItemBatch) -> tuple[Sequence[BatchItem], Receipt]:
        """Return the items that are next in the stream, and the receipt."""
        has_gap = batch.first > self._received
        items = () if has_gap else batch.items[self._received - batch.first :]
        self._received += len(items)
        return items, Receipt(self._received, has_gap)

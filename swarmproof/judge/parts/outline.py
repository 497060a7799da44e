"""The columns of a history that checks across keys need: times and outcomes, but no values."""

from typing import Final

import numpy as np

from swarmproof.judge.history import NEVER, STATUS_OK, Bools, Ints
from swarmproof.judge.parts.part import Part

_COPIED: Final = ("call", "ret", "kind", "status", "node", "stale", "final", "is_read", "is_write")


class Outline:
    """As in `History`, but in 27 bytes for each operation. The narrow columns are not meant for arithmetic."""

    def __init__(self, keys: list[str], operations: int) -> None:
        self.keys = keys
        self.key = np.zeros(operations, np.int32)
        self.call: Ints = np.zeros(operations, np.int64)
        self.ret: Ints = np.zeros(operations, np.int64)
        self.kind, self.status, self.node = np.zeros((3, operations), np.int8)
        self.stale, self.final, self.is_read, self.is_write = np.zeros((4, operations), np.bool_)

    def __len__(self) -> int:
        return len(self.key)

    def fill(self, part: Part) -> None:
        """Set the rows of `part`."""
        history = part.history
        if (history.node.astype(self.node.dtype) != history.node).any():
            self.node = self.node.astype(np.int64)
        self.key[part.rows] = part.keys[history.key]
        for name in _COPIED:
            getattr(self, name)[part.rows] = getattr(history, name)

    @property
    def is_acknowledged_write(self) -> Bools:
        result: Bools = self.is_write & (self.status == STATUS_OK)
        return result

    def has_key(self, rows: Bools) -> Bools:
        """Return, for each key, whether one of these rows has it."""
        found = np.zeros(len(self.keys), np.bool_)
        found[self.key[rows]] = True
        return found

    def period_ns(self, rows: Bools) -> tuple[int, int]:
        """Return the first call of these rows, and their last return or unanswered call."""
        is_open = self.ret == NEVER
        last_call = self.call.max(where=rows & is_open, initial=-NEVER)
        last = self.ret.max(where=rows & ~is_open, initial=last_call)
        return int(self.call.min(where=rows, initial=NEVER)), int(last)

"""What the reads of a list show about how its appends were lost. A register keeps no such trace."""

from functools import cached_property

import numpy as np

from swarmproof.judge.history import APPEND, NONE, History, Ints


class ListEvidence:
    """One key: its writes that may have happened, its reads, `lost` the writes that the read `final` lacks."""

    def __init__(self, history: History, writes: Ints, reads: Ints, lost: Ints, final: int) -> None:
        self._history, self._lost = history, lost
        if (history.kind[writes] != APPEND).any():
            reads = writes = writes[:0]
        reads = reads[history.before[reads] != NONE]
        self._reads = reads[np.argsort(history.call[reads])]
        self._writes, self._final = writes, final

    @cached_property
    def _kept(self) -> Ints:
        """Quadratic in the length of the list, and needed only where no fault explains the loss."""
        others = np.setdiff1d(self._writes, self._lost)  # the text of a lost append can be part of another's
        return np.array([row for row in others.tolist() if self._shows(self._final, row)], np.int64)

    def was_overwritten(self, write: int) -> bool:
        """Whether a concurrent append survived in its place, in a list that kept its beginning."""
        call, ret = self._history.call, self._history.ret
        concurrent = (call[self._kept] < ret[write]) & (ret[self._kept] > call[write])
        return bool(concurrent.any() and call[self._kept].min() < ret[self._lost].min())

    def was_emptied(self) -> bool:
        """Whether the list had been read with a lost append, and kept nothing from before the last one."""
        call, ret = self._history.call, self._history.ret
        if (ret[self._kept] < call[self._lost].max()).any():
            return False
        following = np.searchsorted(call[self._reads], ret[self._lost])
        pairs = zip(following.tolist(), self._lost.tolist(), strict=True)
        return any(at < len(self._reads) and self._shows(int(self._reads[at]), write) for at, write in pairs)

    def rules_out(self, write: int, at_ns: int, node_after: int) -> bool:
        """Whether the write was gone at its own node before `at_ns`, or still there at `node_after` afterwards."""
        history = self._history
        reads = self._reads[history.call[self._reads] > history.ret[write]]
        before = reads[(history.node[reads] == history.node[write]) & (history.ret[reads] < at_ns)]
        after = reads[(history.node[reads] == node_after) & (history.call[reads] > at_ns)]
        if len(before) and not self._shows(int(before[-1]), write):
            return True
        return bool(len(after)) and self._shows(int(after[0]), write)

    def _shows(self, read: int, write: int) -> bool:
        history = self._history
        return history.text(history.wrote[write]) in history.text(history.before[read])

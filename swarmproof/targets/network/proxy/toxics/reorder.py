"""`reorder=5%`: so many whole frames change places with the one that follows."""

from collections.abc import Sequence

from swarmproof.targets.network.proxy.toxics.kind import FrameKind

# A frame does not wait for another one longer than this: the last reply of a client must arrive.
WITHIN_S = 0.05


class Reorder(FrameKind):
    name = "reorder"
    example = "reorder=5%"
    _held: bytes | None = None

    def on_frame(self, frame: bytes, now_s: float) -> Sequence[bytes]:
        if (held := self.given_back()) is not None:
            self.stream.hits[self.name] += 1  # it has been overtaken
            return (frame, held)
        if not self.hits_by_share():
            return (frame,)
        self.stream.changed += 1
        self._held, self.due_s = frame, now_s + WITHIN_S
        return ()

    def given_back(self) -> bytes | None:
        held, self._held, self.due_s = self._held, None, None
        return held

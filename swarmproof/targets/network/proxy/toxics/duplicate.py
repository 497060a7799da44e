"""`duplicate=5%`: so many whole frames come twice."""

from collections.abc import Sequence

from swarmproof.targets.network.proxy.toxics.kind import FrameKind


class Duplicate(FrameKind):
    name = "duplicate"
    example = "duplicate=5%"

    def on_frame(self, frame: bytes, now_s: float) -> Sequence[bytes]:
        if not self.hits_by_share():
            return (frame,)
        self.acted()
        return (frame, frame)

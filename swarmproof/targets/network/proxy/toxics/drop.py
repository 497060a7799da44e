"""`drop`: everything is lost, as on a network that loses every packet; `drop=5%`: so many whole frames are."""

from collections.abc import Sequence

from swarmproof.targets.network.proxy.toxics.kind import FrameKind, Mode, Toxic


class Drop(FrameKind):
    name = "drop"
    example = "drop or drop=5%"
    needs_value = False

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "swallow" if toxic.share >= 1 else "carry"

    @classmethod
    def needs_frames(cls, toxic: Toxic) -> bool:
        return toxic.share < 1

    def on_frame(self, frame: bytes, now_s: float) -> Sequence[bytes]:
        if not self.hits_by_share():
            return (frame,)
        self.acted()
        self.stream.lost_bytes += len(frame)
        return ()

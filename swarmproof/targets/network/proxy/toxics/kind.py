"""What all kinds of toxics have in common: how one is asked for, and what it may do to a link.

A new toxic is a subclass of `Kind` in a file of its own, and a line in `table.py`.
"""

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Literal, NamedTuple

from swarmproof.records.periods import parse_duration_s
from swarmproof.targets.network.proxy.toxics.values import parse_share

if TYPE_CHECKING:
    from swarmproof.targets.network.proxy.toxics.pipeline import Pipeline

#: `up` is from the one who dials to the one who listens (requests), `down` is the way back (replies).
Direction = Literal["up", "down"]

#: What a link does with all bytes of a direction: pass them on, lose them, or hold them until it is healed.
Mode = Literal["carry", "swallow", "stall"]


class ToxicMistake(ValueError):
    """A toxic that cannot be understood; the text is one sentence with what is allowed."""


class Toxic(NamedTuple):
    """One toxic in one direction of a link, as it was asked for. Which fields count depends on `kind`."""

    kind: str
    direction: Direction
    delay_s: float = 0.0  # latency; until timeout and reset; between slices
    jitter_s: float = 0.0
    size_bytes: int = 0  # bandwidth (per second), limit_data, slicer
    share: float = 1.0  # of the frames (duplicate, reorder, swap, drop) or of the pieces (corrupt)
    mid_reply: bool = False


class Kind:
    """One kind of toxic; an object of it is at work on one stream.

    It overrides what it needs, and the pipeline calls nothing else: `on_frame`, `on_data`, `leaves_at`.
    """

    name: ClassVar[str]
    example: ClassVar[str]
    needs_value: ClassVar[bool] = True

    #: So many bytes may leave together; 0 for any number.
    most_bytes = 0
    #: The highest throughput that the toxic allows.
    bytes_per_s = math.inf
    #: When `given_back` has what waits here; None while nothing does.
    due_s: float | None = None

    def __init__(self, toxic: Toxic, stream: Pipeline) -> None:
        self.toxic = toxic
        self.stream = stream

    @classmethod
    def read(cls, text: str) -> Toxic:
        """The value after `name=`; a duration by default. Errors: ValueError."""
        return Toxic(cls.name, "down", delay_s=parse_duration_s(text))

    # What it does to a link as a whole.

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "carry"

    @classmethod
    def ends_after(cls, toxic: Toxic) -> tuple[float, bool] | None:
        """Seconds after which connections are ended, and whether with a reset; None: it ends none."""
        return None

    @classmethod
    def needs_frames(cls, toxic: Toxic) -> bool:
        """Whether it must see where `u32 length | body` frames begin and end."""
        return False

    # What it does to one stream.

    @property
    def latency_s(self) -> float:
        """The longest delay that the toxic adds without limiting the throughput."""
        return 0.0

    def on_frame(self, frame: bytes, now_s: float) -> Sequence[bytes]:
        """The frames that go on in place of this one."""
        return (frame,)

    def given_back(self) -> bytes | None:
        """A frame that has waited in vain."""
        return None

    def on_data(self, data: bytes) -> bytes:
        """The bytes that go on in place of these."""
        return data

    def leaves_at(self, due_s: float, size: int, piece: int) -> float:
        """When `size` bytes leave that would leave at `due_s`; they are the `piece`th of what came together."""
        return due_s

    def acted(self) -> None:
        """It has changed, added or moved something."""
        self.stream.changed += 1
        self.stream.hits[self.name] += 1

    def hits_by_share(self) -> bool:
        """Drawn for each frame or piece."""
        return self.stream.rng.random() < self.toxic.share


class FrameKind(Kind):
    """A kind that acts on a share of the whole frames: `name=5%`."""

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", share=parse_share(text))

    @classmethod
    def needs_frames(cls, toxic: Toxic) -> bool:
        return True

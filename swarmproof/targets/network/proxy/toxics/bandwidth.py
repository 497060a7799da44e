"""`bandwidth=100KB/s`: no more than so many bytes a second leave. The sender feels it, as on a slow link."""

from typing import TYPE_CHECKING

from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.values import parse_bytes

if TYPE_CHECKING:
    from swarmproof.targets.network.proxy.toxics.pipeline import Pipeline

# The rate is kept in steps of this length: smooth, and not a timer per byte.
STEP_S = 0.02


class Bandwidth(Kind):
    name = "bandwidth"
    example = "bandwidth=100KB/s"

    def __init__(self, toxic: Toxic, stream: Pipeline) -> None:
        super().__init__(toxic, stream)
        self.most_bytes = max(1, int(toxic.size_bytes * STEP_S))
        self.bytes_per_s = toxic.size_bytes
        self._free_at_s = 0.0

    @classmethod
    def read(cls, text: str) -> Toxic:
        number, slash, unit = text.partition("/")
        if slash and unit.strip() != "s":
            raise ValueError("a bandwidth is per second")
        return Toxic(cls.name, "down", size_bytes=parse_bytes(number))

    def leaves_at(self, due_s: float, size: int, piece: int) -> float:
        self.stream.hits[self.name] += 1
        self._free_at_s = max(due_s, self._free_at_s) + size / self.toxic.size_bytes
        return self._free_at_s

"""`slicer=64/10ms`: bytes leave in pieces of so many, each by itself and so much after the one before."""

from typing import TYPE_CHECKING

from swarmproof.records.periods import parse_duration_s
from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.values import parse_bytes

if TYPE_CHECKING:
    from swarmproof.targets.network.proxy.toxics.pipeline import Pipeline


class Slicer(Kind):
    name = "slicer"
    example = "slicer=64 or slicer=64/10ms"

    def __init__(self, toxic: Toxic, stream: Pipeline) -> None:
        super().__init__(toxic, stream)
        self.most_bytes = toxic.size_bytes
        if toxic.delay_s:
            self.bytes_per_s = toxic.size_bytes / toxic.delay_s
        stream.one_by_one = True

    @classmethod
    def read(cls, text: str) -> Toxic:
        size, slash, pause = text.partition("/")
        return Toxic(cls.name, "down", size_bytes=parse_bytes(size), delay_s=parse_duration_s(pause) if slash else 0.0)

    def on_data(self, data: bytes) -> bytes:
        self.stream.hits[self.name] += len(data) > self.most_bytes
        return data

    def leaves_at(self, due_s: float, size: int, piece: int) -> float:
        return due_s + piece * self.toxic.delay_s

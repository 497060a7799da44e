"""`limit_data=10KB`: after so many bytes the connection is closed."""

from typing import TYPE_CHECKING

from swarmproof.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.network.proxy.toxics.values import parse_bytes

if TYPE_CHECKING:
    from swarmproof.network.proxy.pipeline import Pipeline


class LimitData(Kind):
    name = "limit_data"
    example = "limit_data=10KB"

    def __init__(self, toxic: Toxic, stream: "Pipeline") -> None:
        super().__init__(toxic, stream)
        self._left_bytes = toxic.size_bytes

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", size_bytes=parse_bytes(text))

    def on_data(self, data: bytes) -> bytes:
        allowed = data[: self._left_bytes]
        self._left_bytes -= len(allowed)
        self.stream.lost_bytes += len(data) - len(allowed)
        if not self._left_bytes:
            self.stream.ended = True
            self.stream.hits[self.name] += 1
        return allowed

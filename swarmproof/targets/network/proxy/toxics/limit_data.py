"""`limit_data=10KB`: after so many bytes the connection is closed."""

from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.values import parse_bytes


class LimitData(Kind):
    name = "limit_data"
    example = "limit_data=10KB"
    _passed_bytes = 0

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", size_bytes=parse_bytes(text))

    def on_data(self, data: bytes) -> bytes:
        allowed = data[: self.toxic.size_bytes - self._passed_bytes]
        self._passed_bytes += len(allowed)
        self.stream.lost_bytes += len(data) - len(allowed)
        if self._passed_bytes == self.toxic.size_bytes:
            self.stream.ended = True
            self.stream.hits[self.name] += 1
        return allowed

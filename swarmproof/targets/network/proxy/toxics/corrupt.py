"""`corrupt=1%`: in so many pieces of a stream one bit is another."""

from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.values import parse_share

# It is drawn per piece of this size, so that 1 % means the same for a stream of small and of large replies.
PIECE_BYTES = 1024


class Corrupt(Kind):
    name = "corrupt"
    example = "corrupt=1%"

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", share=parse_share(text))

    def on_data(self, data: bytes) -> bytes:
        changed: bytearray | None = None
        draw = self.stream.rng.randrange
        for begin in range(0, len(data), PIECE_BYTES):
            if self.hits_by_share():
                changed = changed if changed is not None else bytearray(data)
                changed[draw(begin, min(begin + PIECE_BYTES, len(data)))] ^= 1 << draw(8)
                self.acted()
        return bytes(changed) if changed is not None else data

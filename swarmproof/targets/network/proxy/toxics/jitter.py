"""`jitter=10ms`: bytes leave up to so much later, now more and now less."""

from swarmproof.targets.network.proxy.toxics.kind import Toxic
from swarmproof.targets.network.proxy.toxics.latency import Latency


class Jitter(Latency):
    name = "jitter"
    example = "jitter=10ms"

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", jitter_s=Latency.read(text).delay_s)

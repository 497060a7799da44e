"""`latency=50ms±10ms`: bytes leave later, in their order."""

from swarmproof.records.periods import parse_duration_s
from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic

MAX_LATENCY_S = 3600.0


class Latency(Kind):
    name = "latency"
    example = "latency=50ms±10ms"

    @classmethod
    def read(cls, text: str) -> Toxic:
        base, plus, jitter = text.replace("+-", "±").replace("+/-", "±").partition("±")
        delay_s = parse_duration_s(base.strip())
        jitter_s = parse_duration_s(jitter.strip()) if plus else 0.0
        if max(delay_s, jitter_s) > MAX_LATENCY_S:
            raise ValueError(f"more than {MAX_LATENCY_S:g} s is not a latency")
        return Toxic(cls.name, "down", delay_s=delay_s, jitter_s=jitter_s)

    @property
    def latency_s(self) -> float:
        return self.toxic.delay_s + self.toxic.jitter_s

    def leaves_at(self, due_s: float, size: int, piece: int) -> float:
        self.stream.hits[self.name] += 1
        jitter_s = self.toxic.jitter_s
        return due_s + self.toxic.delay_s + (self.stream.rng.uniform(-jitter_s, jitter_s) if jitter_s else 0.0)

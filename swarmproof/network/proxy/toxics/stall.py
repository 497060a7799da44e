"""`stall`: nothing is read; what was sent meanwhile arrives when it is healed, as after retransmissions."""

from swarmproof.network.proxy.toxics.kind import Kind, Mode, Toxic
from swarmproof.records.periods import parse_duration_s


class Stall(Kind):
    name = "stall"
    example = "stall"
    needs_value = False

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", delay_s=parse_duration_s(text))

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "stall"

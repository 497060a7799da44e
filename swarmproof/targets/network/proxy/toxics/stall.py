"""`stall`: nothing is read; what was sent meanwhile arrives when it is healed, as after retransmissions."""

from swarmproof.targets.network.proxy.toxics.kind import Kind, Mode, Toxic


class Stall(Kind):
    name = "stall"
    example = "stall"
    needs_value = False

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "stall"

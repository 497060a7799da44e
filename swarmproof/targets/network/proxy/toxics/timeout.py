"""`timeout=5s`: everything is lost, and after so long the connection is closed."""

from swarmproof.targets.network.proxy.toxics.kind import Kind, Mode, Toxic


class Timeout(Kind):
    name = "timeout"
    example = "timeout=5s"

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "swallow"

    @classmethod
    def ends_after(cls, toxic: Toxic) -> tuple[float, bool] | None:
        return toxic.delay_s, False

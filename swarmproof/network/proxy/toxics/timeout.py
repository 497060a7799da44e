"""`timeout=5s`: everything is lost, and after so long the connection is closed."""

from swarmproof.network.proxy.toxics.kind import Kind, Mode, Toxic
from swarmproof.records.periods import parse_duration_s


class Timeout(Kind):
    name = "timeout"
    example = "timeout=5s"

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", delay_s=parse_duration_s(text))

    @classmethod
    def mode(cls, toxic: Toxic) -> Mode:
        return "swallow"

    @classmethod
    def ends_after(cls, toxic: Toxic) -> tuple[float, bool] | None:
        return toxic.delay_s, False

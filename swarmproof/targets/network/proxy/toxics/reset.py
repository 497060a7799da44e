"""`reset`: connections are reset, at once or after `reset=2s`; with `reset=mid` after half of the next reply."""

from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic

MID_REPLY = "mid"


class Reset(Kind):
    name = "reset"
    example = "reset, reset=2s or reset=mid"
    needs_value = False

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", mid_reply=True) if text.lower() == MID_REPLY else super().read(text)

    @classmethod
    def ends_after(cls, toxic: Toxic) -> tuple[float, bool] | None:
        return None if toxic.mid_reply else (toxic.delay_s, True)

    def on_data(self, data: bytes) -> bytes:
        """Half of a reply, and then a reset: the client must not take it for a whole one."""
        self.acted()
        self.stream.ended = self.stream.ends_with_reset = True
        return data[: max(len(data) // 2, 1)]

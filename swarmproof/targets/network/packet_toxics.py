"""The toxics of a `link` fault, as impairments of packets."""

from collections.abc import Collection, Iterable
from typing import Final

from swarmproof.targets.network.packets import Impairment
from swarmproof.targets.network.proxy.toxics import TOXICS, Toxic, parse_toxic
from swarmproof.targets.network.proxy.toxics.http import split_http
from swarmproof.targets.network.proxy.toxics.kind import Kind
from swarmproof.targets.network.proxy.toxics.values import parse_share


class Loss(Kind):
    """The proxy does not have it: a byte stream has no packets."""

    name = "loss"
    example = "loss=10%"

    @classmethod
    def read(cls, text: str) -> Toxic:
        return Toxic(cls.name, "down", share=parse_share(text))


LINK_TOXICS: Final = {**TOXICS, Loss.name: Loss}
PACKET_TOXICS: Final = "latency, jitter, loss and drop"


def read_toxics(texts: Iterable[str], *, both_ways: bool = False) -> list[Toxic]:
    """The last of each kind and direction. Loss acts both ways by default. Errors: ToxicMistake."""
    found: dict[tuple[str, str], Toxic] = {}
    rule, others = split_http(texts)
    if rule is not None:
        found[rule.kind, "down"] = Toxic(rule.kind, "down")
    for text in others:
        toxics = parse_toxic(text, "down", LINK_TOXICS)
        if both_ways or toxics[0].kind == Loss.name:
            toxics += parse_toxic(text, "up", LINK_TOXICS)
        found |= {(toxic.kind, toxic.direction): toxic for toxic in toxics}
    return list(found.values())


def acts_on_packets(toxic: Toxic) -> bool:
    return toxic.kind in ("latency", "jitter", Loss.name) or (toxic.kind == "drop" and toxic.share >= 1)


def impairment_of(toxics: Iterable[Toxic], directions: Collection[str]) -> Impairment:
    """Of a route that counts as each of these directions."""
    acting = {toxic.kind: toxic for toxic in toxics if toxic.direction in directions}.values()
    return Impairment(
        loss=max((toxic.share for toxic in acting if toxic.kind in (Loss.name, "drop")), default=0.0),
        delay_s=sum(toxic.delay_s for toxic in acting),
        jitter_s=sum(toxic.jitter_s for toxic in acting),
    )

"""The interface of networks that impair IP packets, as opposed to the byte streams of the link proxy.

An endpoint is the name of a member, or `link_names.CLIENTS` for the load and every process that is no endpoint.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Final, NamedTuple, Protocol

#: The nodes in namespaces share one /24 subnet with the hub and the probes.
MAX_NAMESPACES: Final = 252


class Route(NamedTuple):
    """One direction between two endpoints, whichever of them opened the connection."""

    source: str
    destination: str


class Impairment(NamedTuple):
    """What happens to the packets of a route.

    `loss`: the share that is dropped silently; 1 cuts the route. `reject`: the sender gets a TCP reset or an ICMP
    port unreachable. The delay varies uniformly by `jitter_s` either way, without reordering packets.
    `aborts`: the source is about to be killed. Its connections are reset when the cut ends, because its kernel would
    otherwise retransmit what was dropped.
    """

    loss: float = 0.0
    reject: bool = False
    delay_s: float = 0.0
    jitter_s: float = 0.0
    aborts: bool = False


class PacketCounts(NamedTuple):
    """What one impairment has done. `overflowed`: lost unintentionally, because a queue was full."""

    dropped: int = 0
    rejected: int = 0
    delayed: int = 0
    passed: int = 0
    overflowed: int = 0


def total(counts: Iterable[PacketCounts]) -> PacketCounts:
    return PacketCounts(*map(sum, zip(*counts, strict=True)))


class PacketNetwork(Protocol):
    """Impairments outlast restarts of the endpoints. Safe from several threads. Errors: TargetError.

    Several owners may impair one route. Delays add up, and a packet counts for each owner that drops or rejects it.
    """

    @property
    def endpoints(self) -> Set[str]:
        """The names that routes may use."""

    def prepare(self) -> None:
        """Do whatever would make the next `apply` slow."""

    def apply(self, owner: int, impairments: Mapping[Route, Impairment], seed: int = 0) -> int | None:
        """Impair these routes until `withdraw`. Called once per owner. If it had to wait, return when it began."""

    def counts(self, owner: int) -> Mapping[Route, PacketCounts]:
        """The packets on each of the owner's routes since `apply`."""

    def interruptions(self, owner: int) -> Sequence[str]:
        """What has happened to the endpoints that may have let packets pass, for the fault's record."""

    def withdraw(self, owner: int) -> Mapping[Route, PacketCounts]:
        """Remove this owner's impairments and return their final counts; empty if there are none."""

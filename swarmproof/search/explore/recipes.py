"""The faults that `explore` tries, the most revealing first. Nothing here is about a particular system or bug.

Placeholders: `{main}` is a cluster's leader, or else one node or instance; `{all}` is the whole service; `{caller}` is
each service that the plan gives its address. A recipe is skipped where one of its placeholders has no value.
"""

from enum import Enum
from typing import Final, NamedTuple


class Hold(Enum):
    """How long a fault lasts."""

    #: Until another node has taken over, and clients have timed out.
    FAILOVER = "failover"
    #: The process is back before anybody has replaced it.
    BRIEF = "brief"
    #: It ends by itself.
    NONE = "none"


class Recipe(NamedTuple):
    """`beyond`: why a correct system need not survive it, which makes it optional."""

    fault: str
    hold: Hold = Hold.FAILOVER
    beyond: str = ""


_QUORUM: Final = "it takes down a majority"
_DISK: Final = "it breaks the disk"

RECIPES: Final = (
    # A kill comes first: it measures how long a failover takes.
    Recipe("kill {main}"),
    # The node returns with its memory, its connections and an outdated role.
    Recipe("pause {main}"),
    Recipe("partition {main}"),
    Recipe("kill {leader} cut_links=300ms"),
    Recipe("kill {follower}"),
    Recipe("power {main}"),
    # The request is applied and its reply is lost, which provokes retries.
    Recipe("partition-out {name} from={caller}"),
    Recipe("rolling-restart {several}", Hold.NONE),
    Recipe("kill {leader}", Hold.BRIEF),
    Recipe("partition-in {main}"),
    Recipe("partition-out {main}"),
    Recipe("partition {name} from={caller}"),
    Recipe("disconnect {main}", Hold.NONE),
    Recipe("kill-child {parent}"),
    Recipe("term {main} main_only=yes"),
    Recipe("partition {follower}"),
    Recipe("pause {follower}"),
    Recipe("partition {bridge}"),
    Recipe("partition {halves}"),
    Recipe("link {main} latency=200ms"),
    Recipe("link {main} loss=10%"),
    Recipe("reject {main}"),
    Recipe("slow-fsync {main} delay=200ms"),
    Recipe("cpu-limit {main} cpus=0.1"),
    Recipe("kill {companion}"),
    Recipe("kill {several}", beyond="it takes down all nodes or instances"),
    Recipe("power {several}", beyond="it takes down all nodes or instances"),
    Recipe("kill {majority}", beyond=_QUORUM),
    Recipe("kill-election {leader}", beyond=_QUORUM),
    Recipe("clock {main} jump=60s", beyond="a system may assume that its clock is right"),
    Recipe("disk-full {main}", beyond=_DISK),
    Recipe("io-error {main}", beyond=_DISK),
    Recipe("log-truncate {follower}", beyond=_DISK),
    Recipe("bit-flip {follower}", beyond=_DISK),
)

#: Two faults on one cluster. The second is injected as soon as the first is healed, so only one node is ever down.
SEQUENCES: Final = (
    ("partition follower", "kill leader"),
    ("kill leader", "kill leader"),
    ("kill follower", "kill leader"),
    ("pause leader", "pause leader"),
    ("partition leader", "kill leader"),
)
#: The second is injected while the first, which only slows the cluster, is active.
OVERLAPS: Final = (
    ("link leader latency=200ms", "kill leader"),
    ("slow-fsync leader delay=200ms", "pause leader"),
)

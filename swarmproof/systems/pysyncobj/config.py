"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import ClusterTable, OneThreeOrFive


class PySyncObjTable(ClusterTable):
    """A store on PySyncObj, which is known to lose writes: a positive control for the checker."""

    kind: Literal["pysyncobj"]
    nodes: OneThreeOrFive = 3

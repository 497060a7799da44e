"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import ClusterTable, OneThreeOrFive


class PySyncObjTable(ClusterTable):
    """A store on PySyncObj, which is known to lose writes: the judge must convict it."""

    kind: Literal["pysyncobj"]
    nodes: OneThreeOrFive = 3

"""Which processes of a plan are given the address of which others. A fault with `from` acts on such a route."""

from collections.abc import Sequence
from typing import Final

from swarmproof.targets.references import references_in
from swarmproof.targets.tables import TargetTable

#: The texts that the running process never sees.
_NOT_PASSED: Final = ("ready", "host", "before", "init", "leader")
#: The fields that contain no port of a node. Sentinels give out addresses that bypass the links.
_NO_ADDRESS: Final = ("host", "user", "database", "sentinels", "master_name")


def routes_of(tables: Sequence[TargetTable]) -> dict[str, set[str]]:
    """For each process with references, the targets and instances to whose address it refers."""
    names = [{table.name or table.kind, *table.instance_fields} for table in tables]
    fields = {table.name or table.kind: table.reference_fields for table in tables}
    fields |= {name: own for table in tables for name, own in table.instance_fields.items()}
    routes: dict[str, set[str]] = {}
    for table, own in zip(tables, names, strict=True):
        texts = [text for key, text in table.templates() if key not in _NOT_PASSED]
        texts += [text for _, text in table.file_templates()]
        used = [one for text in texts for one in references_in(text, fields) if one.field in fields.get(one.target, ())]
        found = {one.target for one in used if one.field not in _NO_ADDRESS}
        if found - own:
            routes |= dict.fromkeys(table.names_among(tables), found - own)
    return routes

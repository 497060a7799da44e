"""`[load] env` for the import of a locustfile that checks its options, before any target has an address."""

from swarmproof.supervisor.plan.schema import Plan
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.references import Fields, expand
from swarmproof.targets.stores.systems import SYSTEMS


def early_environment(plan: Plan) -> dict[str, str]:
    """References get well-formed addresses with port 0, where nothing can listen. Errors: TargetError."""
    node = f"{LOOPBACK}:0"
    targets: dict[str, Fields] = {}
    for table in plan.target:
        values = {"host": LOOPBACK, "port": "0", "nodes": node}
        values |= dict.fromkeys(("url", "urls", "address"), f"{SYSTEMS[table.kind].protocol or 'http'}://{node}")
        values |= {name: text.format_map(values) for name, text in SYSTEMS[table.kind].references.items()}
        fields = Fields(dict.fromkeys(table.reference_fields, node) | values)
        targets |= dict.fromkeys((table.name or table.kind, *table.instance_fields), fields)
    guards = {name: value for table in plan.target for name, value in table.early_environment().items()}
    return guards | {name: expand(text, targets) for name, text in plan.load.env.items()}

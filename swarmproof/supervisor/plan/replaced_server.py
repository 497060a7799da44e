"""`--host` with a built-in plan: the given server takes the place of the one that the plan would start."""

import tomllib
from contextlib import suppress

from swarmproof.judge.limit_language.limits import as_written, limit_table
from swarmproof.supervisor.plan.errors import PlacedError
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.plan.toml import dump_toml


def replaces_server(plan: Plan, host: str) -> bool:
    """Whether the plan has exactly one target, and a load with this host does not refer to it."""
    with suppress(PlacedError):  # a wrong reference is reported with the other options
        texts = (host, *plan.load.env.values())
        return len(plan.target) == 1 and not any(plan.services.graph.references(text, ("load",)) for text in texts)
    return False


def without_server(name: str, plan: Plan, text: str) -> tuple[str, list[str]]:
    """Return the plan's text without its target and all that depends on it, and warnings about what is left out."""
    values = {key: value for key, value in tomllib.loads(text).items() if key not in ("target", "fault")}
    values["title"] = f"The load of {name}, against the server of --host"
    values["thresholds"] = as_written(
        limit_table((limit.left, limit.right) for limit in plan.limits if not limit.phase)
    )
    values["load"].get("options", {}).pop("alone", None)  # the given server may have other clients
    warnings = [f"the threshold '{limit}' is left out: it needs a fault" for limit in plan.limits if limit.phase]
    if plan.fault:
        warnings.append(
            f"the faults of {name} are not injected, because --host replaces its server; to test yours under faults, "
            "write a plan that starts it"
        )
    return dump_toml(values), warnings

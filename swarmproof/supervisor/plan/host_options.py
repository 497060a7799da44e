"""Decides which target stands behind each host option of a scenario with several, such as `--kv-host` of `mixed`."""

from collections.abc import Mapping, Sequence
from typing import Final

from swarmproof.load.startup.plan_options import key_of
from swarmproof.targets.stores.systems import SYSTEMS


def _kinds_by_scenario() -> tuple[dict[str, tuple[str, ...]], dict[str, dict[str, tuple[str, ...]]]]:
    single: dict[str, tuple[str, ...]] = {}
    several: dict[str, dict[str, tuple[str, ...]]] = {}
    for kind, system in sorted(SYSTEMS.usable().items(), key=lambda item: item[1].rank):
        for scenario, _, option in (entry.partition(":") for entry in system.scenarios):
            table, key = (several.setdefault(scenario, {}), option) if option else (single, scenario)
            table[key] = (*table.get(key, ()), kind)
    return single, several


_TABLES: Final = _kinds_by_scenario()
#: By scenario, the kinds of target for its --host.
HOST_OF_SCENARIO: Final = _TABLES[0]
#: By scenario, the kinds of target for each of its several host options.
MULTI_TARGET: Final = _TABLES[1]


def host_option_for(name: str) -> str:
    """Return the option by which a class that the user has added refers to the target of this name."""
    return f"{key_of(name)}_host"


def preferred_target(wanted: Sequence[str], kinds: Mapping[str, str]) -> str | None:
    """Return the name of the first target of the most preferred kind, or None if no target has a wanted kind."""
    return next((name for kind in wanted for name in kinds if kinds[name] == kind), None)


def target_for(scenario: str, option: str, kinds: Mapping[str, str]) -> str | None:
    """Return the name of the target behind a host option, or None. `kinds` has the kind of each target by its name.

    A built-in option takes the first target of its most preferred kind. Any other, `NAME_host`, takes the target NAME.
    """
    if wanted := MULTI_TARGET[scenario].get(option.replace("_", "-")):
        return preferred_target(wanted, kinds)
    return next((name for name in kinds if host_option_for(name) == key_of(option)), None)

"""The released form of the fault interface."""

import inspect
from typing import Any, Final

from swarmproof.compat.aliases import with_old_keywords
from swarmproof.targets.stores import systems

_LISTS: Final = {
    "CLUSTER_KINDS": systems.LEADER,
    "CLIENT_LINKS_FIRST": systems.CLIENT_LINKS_FIRST,
    "WITH_DATA": systems.DATA,
    "WITH_PEER_LINKS": systems.PEER_LINKS,
    "WITH_FRAMES": systems.FRAMES,
    "WITH_FRAMED_PEERS": systems.PEER_FRAMES,
    "WITH_IN_FLIGHT": systems.IN_FLIGHT,
}


def keep_released_interface(fault: Any) -> None:
    """Give a subclass of Fault the `strike` keyword, and the attributes that its declarations have replaced."""
    own = dict(vars(fault))
    for name, method in own.items():
        if inspect.isfunction(method) and not name.startswith("_") and "injection" in method.__code__.co_varnames:
            setattr(fault, name, with_old_keywords(method, {"strike": "injection"}))
    if "accepts" in own:
        fault.options = {option.name: option.example for option in fault.accepts}
        fault.readers = {option.name: option.read for option in fault.accepts}
        fault.required = tuple(option.name for option in fault.accepts if option.required)
    if "requires" in own:
        fault.needs_data, fault.needs_clock = systems.DATA in fault.requires, systems.CLOCK in fault.requires
        fault.kinds = property(lambda self: systems.kinds_with(*self.requires) if self.requires else ())


def default_links(kind: str, nodes: int) -> str:
    has_peers = kind in systems.kinds_with(systems.PEER_LINKS) and nodes > 1
    return "peers" if has_peers and kind not in systems.kinds_with(systems.CLIENT_LINKS_FIRST) else "clients"


def leader_kills(run_time_s: float | None) -> list[dict[str, str]]:
    """The main job's `[[fault]]` tables for a test of this length."""
    from swarmproof.running.plan.main_job import has_room_for
    from swarmproof.running.plan.schema import load_plan

    faults = [fault.fitted(run_time_s) for fault in load_plan("main")[1].fault if has_room_for(fault, run_time_s)]
    return [
        {"kind": kill.kind, "target": kill.target, "at": f"{kill.at or 0:.1f}s"}
        | {"restart_after": f"{kill.restart_after or 0:.1f}s"}
        for kill in faults
    ]


def __getattr__(name: str) -> tuple[str, ...]:
    """The released lists of kinds and options."""
    if name == "FAULT_OPTIONS":
        from swarmproof.running.plan.fault_table import FAULT_OPTIONS

        return FAULT_OPTIONS
    if name not in _LISTS:
        raise AttributeError(name)
    return systems.kinds_with(_LISTS[name])

"""The load that a run was asked for, as texts that `compare` can put side by side.

They come from the records of the load, because plain Locust has no plan, and options can override one.
"""

import math
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.phases import BY_HAND
from swarmproof.records.run.run_info import RunInfo

NOT_SET: Final = "–"
#: Locust's timer for the run time starts a little before the users do.
_EARLY_S: Final = 1.0


class Setting(NamedTuple):
    """`plan_key` is the key under `[load]` that can set it too."""

    text: str
    plan_key: str = ""


def load_settings(info: RunInfo) -> dict[str, Setting]:
    """Return the settings by name, without those that the run did not record."""
    load = info.load
    if load.start_ns is None:
        return {}
    settings = {
        "name of the locustfile": Setting(load.locustfile or NOT_SET, "locustfile"),
        "users": Setting(_number(load.target_users or load.users) + " (load shape)" * load.has_shape, "users"),
        "spawn rate": Setting(_number(load.spawn_rate), "spawn_rate"),
        "rate": Setting(load.rate or NOT_SET, "rate"),
        "run time": _run_time(info),
        "workers": Setting(str(len(load.worker_counts)), "workers"),
    }
    if classes := sorted(name for group in load.profile.groups for name in group.classes):
        settings["classes"] = Setting(", ".join(classes))
    if not info.targets:  # their ports differ in every run
        settings["--host"] = Setting(load.host or NOT_SET, "host")
    return settings


def option_settings(info: RunInfo) -> dict[str, Setting] | None:
    """Return the options that were not left at their defaults, by flag; None if the run did not record them."""
    if info.load.options is None:
        return None
    addresses = [target.address.rpartition("://")[2] for target in info.targets if target.address]
    return {
        flag: Setting(text, flag.lstrip("-").replace("-", "_"))
        for flag, text in info.load.options.items()
        if not any(address in text for address in addresses) and (flag, text) != ("--arrivals-seed", str(info.seed))
    }


def _run_time(info: RunInfo) -> Setting:
    """A load that was stopped has the length that it was given in that way."""
    load = info.load
    if load.start_ns is not None and load.end_ns is not None:
        length_s = (load.end_ns - load.start_ns) / NS_PER_S
        # Plain Locust does not record why its load ended.
        is_short = length_s < (load.run_time_s or load.stages_s or math.inf) - _EARLY_S and not load.is_complete
        if info.interrupted or info.ending.cause == BY_HAND or (info.way is Way.LOCUST and is_short):
            return Setting(f"ended after {length_s:.0f} s")
    return Setting(f"{load.run_time_s:g} s" if load.run_time_s else NOT_SET, "run_time")


def _number(number: float | None) -> str:
    return NOT_SET if number is None else f"{number:.10g}"

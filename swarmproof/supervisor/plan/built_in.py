"""The plans that can be run by name. The demo is the main job's plan with a run time and a second kill."""

import re
from importlib import resources
from pathlib import Path
from typing import Any, Final

from swarmproof.records.workloads import installed
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.toml import dump_toml, parse_toml
from swarmproof.targets.stores.systems import SYSTEMS

BUILT_IN_PACKAGE: Final = "swarmproof.supervisor.plans"
MAIN_PLAN: Final = Path(str(resources.files("swarmproof.locustfiles"))).resolve() / "main.toml"
DEMO: Final = "demo"
#: The names of the built-in plans that are made from `MAIN_PLAN`.
MAIN_PLAN_NAMES: Final = (MAIN_PLAN.stem, DEMO)
DEMO_RUN_TIME_S: Final = 30.0
_DEMO_RECOVERY: Final = "< 10s"
_DEMO_TITLE: Final = "The main job as a demo: all protocols under load, and kills of the Raft leader"


def plan_files() -> dict[str, Path]:
    """The plans that can be run by name: those of each system and workload, and those that span several."""
    folders = [
        *(system.plans for system in SYSTEMS.usable().values()),
        *(workload.plans for workload in installed().values()),
        Path(str(resources.files(BUILT_IN_PACKAGE))),
    ]
    found = {path.stem: path for folder in dict.fromkeys(folders) if folder for path in folder.glob("*.toml")}
    return dict(sorted((found | dict.fromkeys(MAIN_PLAN_NAMES, MAIN_PLAN)).items()))


def built_in_plans() -> dict[str, str]:
    """Name -> title of the plans that can be run by name."""
    found: dict[str, str] = {}
    for name, path in plan_files().items():
        title = re.search(r'^title\s*=\s*"(.*)"', path.read_text("utf-8", "replace"), re.MULTILINE)
        found[name] = title[1] if title else ""
    return found | {DEMO: _DEMO_TITLE}


def demo_text(text: str, faults: list[FaultTable], run_time_s: float | None) -> str:
    """Return the demo, given the main job's plan with its validated faults and run time."""
    values = parse_toml(text, str(MAIN_PLAN))
    run_time_s = run_time_s or DEMO_RUN_TIME_S
    values["title"] = _DEMO_TITLE
    values["load"].setdefault("run_time", f"{run_time_s:g}s")
    if faults and isinstance(thresholds := values.setdefault("thresholds", {}), dict):
        thresholds.setdefault("recovery", _DEMO_RECOVERY)
    if len(faults) == 1 and faults[0].follows_run_time and faults[0].every is None:
        values["fault"][0] |= _once_more(faults[0].fitted(run_time_s), run_time_s)
    return dump_toml(values)


def _once_more(fault: FaultTable, run_time_s: float) -> dict[str, Any]:
    """The repetition comes halfway to the end, so that both get the same time to recover."""
    return {"every": f"{(run_time_s - (fault.at or 0.0)) / 2:g}s", "count": 2}

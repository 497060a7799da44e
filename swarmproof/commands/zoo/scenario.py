"""A short plan, with a seeded bug or as its control run. The seed varies the timing and the nodes of faults."""

import random
from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmproof.faults.schedule import parse_fault
from swarmproof.supervisor.plan.toml import dump_toml

Option = str | int | float | bool


@dataclass(frozen=True)
class Scenario:
    """What is started, how it is loaded and hit. `faults` as on the command line; each is up to `jitter_s` later."""

    target: str
    locustfile: str
    run_time_s: float
    users: int = 10
    rate: str = ""
    arguments: tuple[str, ...] = ()
    options: Mapping[str, Option] = field(default_factory=dict)
    faults: tuple[str, ...] = ()
    jitter_s: float = 0.0
    thresholds: Mapping[str, str] = field(default_factory=dict)
    evidence: Mapping[str, float] = field(default_factory=dict)

    def plan(self, seed: int, bug: str = "") -> str:
        """The plan as TOML; `bug` is what `--bug` plants in every process of the target."""
        arguments = [*self.arguments, *(["--bug", bug] if bug else [])]
        load = {"locustfile": self.locustfile, "users": self.users, "run_time": f"{self.run_time_s:g}s"}
        rng = random.Random(f"{seed}/zoo")
        values = {
            "target": [{"kind": self.target, "arguments": arguments}],
            "load": _filled(load | {"rate": self.rate, "options": self.options}),
            "thresholds": self.thresholds,
            "evidence": self.evidence,
            "fault": [self._fault(text, rng.uniform(0, self.jitter_s)) for text in self.faults],
        }
        return dump_toml({"title": f"zoo: {bug or 'control run'}", "seed": seed} | _filled(values))

    @staticmethod
    def _fault(text: str, later_s: float) -> dict[str, object]:
        spec = parse_fault(text)
        table: dict[str, object] = {"kind": spec.kind, "target": spec.target}
        table["at"] = f"{(spec.at_s or 0) + later_s:.3f}s"
        if spec.heal_after_s is not None:
            table["for" if spec.kind == "pause" else "restart_after"] = f"{spec.heal_after_s:g}s"
        return table


def _filled(table: Mapping[str, object]) -> dict[str, object]:
    return {key: value for key, value in table.items() if value}

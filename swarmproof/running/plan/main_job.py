"""The plan of the main job, derived from the options of a plain `locust` command."""

from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final

from swarmproof.protocols.host import BadHost, parse_host
from swarmproof.running.plan.for_locustfile import toml_text
from swarmproof.targets.runtime.agent.folder import has_agent

#: The reference server behind each host option of the scenario `mixed`.
TARGET_OF_OPTION: Final = {
    "envelope_host": "envelope",
    "f00d_host": "f00d",
    "echo_host": "websocket_echo",
    "rpc_host": "websocket_rpc",
    "kv_host": "raft",
}
#: A test without a run time has no middle.
KILL_WITHOUT_RUN_TIME_S: Final = 10.0
#: A shorter test has no room for load, an election and the recovery.
SHORTEST_WITH_KILL_S: Final = 5.0
RESTART_AFTER_S: Final = 2.0


@dataclass(frozen=True)
class Job:
    """What the command asked for."""

    #: The host option of each user class that runs, and its address; None starts the reference server.
    hosts: dict[str, str | None]
    #: User classes to add to the command's arguments.
    classes: list[str] = field(default_factory=list)
    users: int | None = None
    spawn_rate: float | None = None
    run_time_s: float | None = None
    processes: int = 0
    web: bool = False
    run_dir: str = ""
    launch: dict[str, Any] = field(default_factory=dict)

    @cached_property
    def controlled(self) -> dict[str, str | None]:
        """The `hosts` that become targets: those that the job starts, and those whose servers all run under agents."""
        return {option: address for option, address in self.hosts.items() if address is None or _has_agents(address)}

    @property
    def controls_cluster(self) -> bool:
        return "kv_host" in self.controlled


def _has_agents(address: str) -> bool:
    try:
        return all(has_agent(host) for host, _ in parse_host(address).addresses)
    except BadHost:  # the user class reports that, or knows the scheme
        return False


def leader_kills(run_time_s: float | None) -> list[dict[str, str]]:
    """The `[[fault]]` tables for a test of this length. More than half of it remains for the recovery."""
    if run_time_s is None:
        at_s, restart_s = KILL_WITHOUT_RUN_TIME_S, RESTART_AFTER_S
    elif run_time_s < SHORTEST_WITH_KILL_S:
        return []
    else:
        at_s, restart_s = run_time_s * 0.4, min(RESTART_AFTER_S, run_time_s / 10)
    return [{"kind": "kill", "target": "leader", "at": f"{at_s:.1f}s", "restart_after": f"{restart_s:.1f}s"}]


def plan_text(job: Job) -> str:
    """The plan as TOML, as it is stored with the run. Only a cluster that the job controls gets a fault."""
    faults = leader_kills(job.run_time_s) if job.controls_cluster else []
    title = "The main job: " + ("load, a kill of the Raft leader, and a verdict" if faults else "load and a verdict")
    load = {
        "locustfile": "mixed",
        "users": job.users,
        "spawn_rate": job.spawn_rate,
        "run_time": job.run_time_s and f"{job.run_time_s}s",
        "workers": job.processes,
    }
    tables = [
        *(_target(TARGET_OF_OPTION[option], address, web=job.web) for option, address in job.controlled.items()),
        _table("[load]", load),
        _table("[load.options]", {option: job.hosts.get(option, "") for option in TARGET_OF_OPTION}),
        *(_table("[[fault]]", fault) for fault in faults),
    ]
    return "\n".join([f"title = {toml_text(title)}\n", *tables])


def _target(kind: str, address: str | None, *, web: bool) -> str:
    values: dict[str, Any] = {"kind": kind, "attach": address}
    if kind == "raft":
        values["nodes"] = len(parse_host(address).addresses) if address else None
        # For the Partition button. The proxy needs no privileges, but it costs time, so a headless job has none.
        values["links"] = "peers" if web else None
    return _table("[[target]]", values)


def _table(header: str, values: dict[str, Any]) -> str:
    written = {key: toml_text(value) if isinstance(value, str) else value for key, value in values.items()}
    return "".join([f"{header}\n", *(f"{key} = {value}\n" for key, value in written.items() if value is not None)])

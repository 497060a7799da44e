"""Every piece of advice is followed: one run provokes the finding, and the same run with the advice is valid."""

import importlib
import json
import pkgutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from swarmproof import systems
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.systems.etcd import target as etcd
from swarmproof.targets.base import Target
from swarmproof.targets.stores.advice import (
    LOST_UPDATE,
    LOST_WRITE,
    NOT_STORED,
    NOT_SYNCED,
    REPLICA_READ,
    STALE_READ,
    open_advice,
)
from tests.support import components
from tests.support.real_runs import real_run

Table = Mapping[str, object]


@dataclass(frozen=True)
class Trial:
    """A plan with a finding; `then_settings` and `then_options` are what the advice changes in it."""

    faults: tuple[Table, ...] = ()
    settings: Table = field(default_factory=dict)
    options: Table = field(default_factory=dict)
    then_settings: Table = field(default_factory=dict)
    then_options: Table = field(default_factory=dict)
    claims: str = "no lost writes"
    nodes: int = 3
    #: With 0, the load ends by itself after its faults.
    seconds: int = 8
    rate: str = "100/s"

    def followed(self) -> Trial:
        settings, options = {**self.settings, **self.then_settings}, {**self.options, **self.then_options}
        # A valid run needs load after the last heal, which is late on a busy machine.
        seconds = 0 if self.faults else self.seconds
        return replace(self, settings=settings, options=options, seconds=seconds)

    def plan(self, kind: str) -> str:
        run_time = f"{self.seconds}s" if self.seconds else ""
        tables: list[tuple[str, Table]] = [
            ("", {"seed": 1, "claims": self.claims}),
            ("[[target]]", {"kind": kind, "nodes": self.nodes}),
            ("[target.settings]", self.settings),
            ("[load]", {"locustfile": "store_kv", "users": 12, "run_time": run_time, "rate": self.rate}),
            ("[load.options]", self.options),
            *(("[[fault]]", fault) for fault in self.faults),
        ]
        lines = []
        for heading, table in tables:
            lines += [heading, *(f"{key} = {json.dumps(value)}" for key, value in table.items() if value != "")]
        return "\n".join(lines)


KILL = {"kind": "kill", "restart_after": "0.2s"}
RESTART = {**KILL, "target": "all", "after_operations": 300}
POWER = {**RESTART, "kind": "power"}
FAILOVER = {"kind": "kill", "target": "leader", "cut_links": "800ms", "at": "3s", "restart_after": "6s"}
PAUSES = tuple({"kind": "pause", "target": "follower", "at": f"{2 + 1.5 * n}s", "for": "0.5s"} for n in range(6))
AT_LEADER = {"reads": "leader"}
FLUSH = "innodb_flush_log_at_trx_commit"

STALE = Trial(PAUSES, options={"keys": 6}, claims="linearizable", seconds=12, rate="")
POSTGRES_POWER = Trial(
    (POWER,),
    {"synchronous_commit": "off", "wal_writer_delay": "10s"},
    then_settings={"fsync": "on", "synchronous_commit": "on"},
    nodes=1,
)
REDIS_FAILOVER = Trial((FAILOVER,), options=AT_LEADER, then_options={"wait_replicas": 1}, seconds=14)
REDIS_RESTART = Trial((RESTART,), then_settings={"appendonly": "yes", "appendfsync": "always"}, nodes=1)
REDIS_POWER = replace(REDIS_RESTART, faults=(POWER,), settings={"appendonly": "yes", "appendfsync": "no"})
GALERA_RESTART = Trial(
    (RESTART,), {FLUSH: 0, "innodb_flush_log_at_timeout": 60}, then_settings={FLUSH: 1}, nodes=1, seconds=15
)

TRIALS: Mapping[tuple[str, str], Trial] = {
    ("postgres", LOST_WRITE): Trial(
        (FAILOVER,),
        {"synchronous_commit": "local"},
        AT_LEADER,
        {"synchronous_standby_names": "ANY 1 (n1,n2,n3)", "synchronous_commit": "on"},
        seconds=12,
    ),
    ("postgres", NOT_STORED): replace(POSTGRES_POWER, faults=(RESTART,), then_settings={"synchronous_commit": "on"}),
    ("postgres", NOT_SYNCED): POSTGRES_POWER,
    ("postgres", LOST_UPDATE): Trial(
        options={"workload": "bank"}, then_options={"isolation": "repeatable read"}, claims="", nodes=1, rate=""
    ),
    ("postgres", REPLICA_READ): Trial(
        options={"workload": "list-append", "isolation": "serializable", "reads": "anywhere"},
        then_options=AT_LEADER,
        claims="serializable",
        seconds=20,
        rate="",
    ),
    ("patroni", LOST_WRITE): Trial(
        ({**FAILOVER, "at": "6s", "restart_after": "25s"},),
        {"synchronous_commit": "local"},
        AT_LEADER,
        {"synchronous_mode": True, "synchronous_commit": "on"},
        seconds=40,
        rate="",  # a fixed rate drops arrivals during so long an outage
    ),
    ("patroni", NOT_SYNCED): replace(POSTGRES_POWER, seconds=15, rate=""),
    ("redis", LOST_WRITE): REDIS_FAILOVER,
    ("redis", NOT_STORED): REDIS_RESTART,
    ("redis", NOT_SYNCED): REDIS_POWER,
    ("redis-cluster", LOST_WRITE): REDIS_FAILOVER,
    ("redis-cluster", NOT_STORED): REDIS_RESTART,
    ("redis-cluster", NOT_SYNCED): REDIS_POWER,
    ("zookeeper", STALE_READ): replace(STALE, then_options={"sync_reads": True}),
    ("zookeeper", NOT_SYNCED): Trial(
        (POWER,), {"forceSync": "no"}, then_settings={"forceSync": "yes"}, nodes=1, seconds=15
    ),
    # The requests that a client sends to a bucket with `allow_direct: false`.
    ("nats", STALE_READ): replace(STALE, then_options=AT_LEADER),
    ("nats", NOT_SYNCED): Trial((POWER,), then_settings={"sync_interval": "always"}, nodes=1),
    ("galera", LOST_UPDATE): Trial(
        settings={"innodb_snapshot_isolation": "OFF"},
        options={"keys": 10, "updates": "read-write"},
        then_settings={"innodb_snapshot_isolation": "ON"},
        rate="",
    ),
    ("galera", STALE_READ): replace(STALE, faults=(), then_settings={"wsrep_sync_wait": 15}),
    ("galera", NOT_STORED): GALERA_RESTART,
    ("galera", NOT_SYNCED): replace(GALERA_RESTART, faults=(POWER,)),
    ("rabbitmq", LOST_WRITE): Trial(
        ({**KILL, "target": "majority", "at": "5s"}, {**KILL, "target": "leader", "at": "8s"}),
        options={"workload": "queue"},
        then_options={"quorum_queues": True},
        seconds=0,  # the second kill waits for two restarts, which take a minute on a busy machine
        rate="",  # as for Patroni: two nodes can take longer to restart than a request may wait
    ),
}
#: The store's own test in this folder, or test_power.py, follows this advice with a pair of built-in plans.
IN_BUILT_IN_PLANS = {
    ("postgres", LOST_WRITE),
    ("redis", LOST_WRITE),
    ("redis", NOT_SYNCED),
    ("zookeeper", STALE_READ),
    ("nats", STALE_READ),
    ("galera", LOST_UPDATE),
}
REQUIRES: Mapping[str, Callable[[], object]] = {
    "postgres": components.require_postgres,
    "patroni": lambda: components.require("patroni"),
    "redis": lambda: components.require("redis-server"),
    "redis-cluster": lambda: components.require("redis-server"),
    "zookeeper": components.require_zookeeper,
    "nats": components.require_nats,
    "galera": components.require_galera,
    "rabbitmq": components.require_rabbitmq,
}


def target_classes() -> set[type[Target]]:
    modules = [
        importlib.import_module(one.name) for one in pkgutil.walk_packages(systems.__path__, "swarmproof.systems.")
    ]
    classes = [one for module in modules for one in vars(module).values() if isinstance(one, type)]
    return {one for one in classes if issubclass(one, Target)}


def advice_for(kind: str, finding: str, trial: Trial) -> str:
    """The setting that is recommended to who runs this plan; "" when it is in force."""
    (advice,) = [one.advice for one in target_classes() if one.advice and one.kind == kind]
    found = open_advice(advice, ["n1", "n2", "n3"], {**trial.options, **trial.settings}).get(finding)
    return "" if found is None or found.get("in_force") else str(found["setting"])


def test_all_advice_has_a_trial(monkeypatch: pytest.MonkeyPatch) -> None:
    classes = target_classes()
    assert {(one.kind, finding) for one in classes for finding in one.advice} == set(TRIALS)
    # What depends on the installed version cannot be tried, so it must promise nothing.
    assert {one for one in classes if one.advised is not Target.advised} == {etcd.EtcdTarget}
    monkeypatch.setattr(etcd, "installed", lambda: ("etcd", etcd.OLDEST))
    (note,) = object.__new__(etcd.EtcdTarget).advised().values()
    assert note.known_bug_with


@pytest.mark.further(keep=5)
@pytest.mark.parametrize(("kind", "finding"), TRIALS)
def test_a_trial_applies_the_advice_and_nothing_else(kind: str, finding: str) -> None:
    trial = TRIALS[kind, finding]
    parse_plan(trial.followed().plan(kind), "trial")
    advised = advice_for(kind, finding, trial)
    assert advised
    assert not advice_for(kind, finding, trial.followed())
    if trial.then_settings:
        applied = ", ".join(f"{name} {value}" for name, value in trial.then_settings.items())
        assert advised.translate(str.maketrans("=:", "  ", "'")).lower().split() == applied.lower().split()


@pytest.mark.parametrize(
    ("kind", "finding", "half"),
    [
        ("postgres", LOST_WRITE, {"synchronous_standby_names": "*", "synchronous_commit": "local"}),
        ("postgres", REPLICA_READ, AT_LEADER),
        ("patroni", LOST_WRITE, {"synchronous_mode": True, "synchronous_commit": "off"}),
        ("redis", NOT_SYNCED, {"appendfsync": "always"}),
        ("galera", STALE_READ, {"wsrep_sync_wait": 2}),
    ],
)
def test_advice_that_is_half_followed_is_repeated(kind: str, finding: str, half: Table) -> None:
    assert advice_for(kind, finding, Trial(settings=half))


@pytest.mark.stores
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("kind", "finding"),
    [one for one in TRIALS if one not in IN_BUILT_IN_PLANS],
    ids=lambda name: name.replace(" ", "_"),
)
def test_following_the_advice_removes_the_finding(kind: str, finding: str, tmp_path: Path) -> None:
    trial = TRIALS[kind, finding]
    REQUIRES[kind]()
    if POWER in trial.faults:
        components.require_disks()

    def explanations(trial: Trial, exit_code: int) -> str:
        (tmp_path / "plan.toml").write_text(trial.plan(kind))
        done = real_run(tmp_path, "plan.toml", rate=None, cap_s=280)
        assert done.returncode == exit_code, done.stdout + done.stderr
        checks = done.verdict["checks"]
        return " ".join(check["explanation"]["sentence"] for check in checks if check.get("explanation"))

    assert f"`{advice_for(kind, finding, trial)}`" in explanations(trial, exit_code=1)
    explanations(trial.followed(), exit_code=0)

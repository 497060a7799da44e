"""The settings of a test that the master decides and its workers need.

Locust sends the master's parsed options with every spawn message, so the settings are stored there, as one entry. A
worker therefore has them before its `test_start`, even if it joins late. A local runner uses them in the same way.
"""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Any, Final, Self

_OPTION: Final = "swarmproof_run_settings"


@dataclass(frozen=True)
class RunSettings:
    """To change a field, call `replace(RunSettings.of(options), ...).store(options)`. Msgpack must encode each."""

    #: None if the master does not run swarmproof.
    is_recorded: bool | None = None
    #: Identifies the test. A worker that finds it in the run directory shares that directory with the master.
    token: str = ""
    #: The master's `this_process()` and `this_network()`.
    master_process: str = ""
    master_network: str = ""
    #: Locust's ids of the workers that were connected when the test began. Each is a host name, "_" and a UUID.
    worker_ids: Sequence[str] = ()
    #: The value of `--users`, which Locust does not pass on.
    users: int | None = None
    #: These count a recorded test's rounds of spawn jobs, and those among them that were steps of a ramp.
    job: int = 0
    ramp_step: int = 0
    #: By worker and class, the ended users of workers that have left, which it keeps in the account of the load.
    inherited_users: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    #: A plan's `warm_up`.
    warm_up_s: float = 0.0
    #: True during that time, and with `--reset-stats` until all users are spawned.
    is_warming_up: bool = False
    #: Counts the master's tests and the resets of its statistics; 0 if it does not run swarmproof.
    resets: int = 0
    #: The `host` and `port` of each user class, by its name, after the plan was applied.
    hosts: Mapping[str, str | None] = field(default_factory=dict)
    ports: Mapping[str, int | str] = field(default_factory=dict)
    #: See `LoadInfo.replaced_hosts`.
    replaced_hosts: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: The request names that have a threshold, and are therefore exempt from `--max-names`.
    protected_names: Sequence[str] = ()
    #: Whether a threshold limits a task. Each run must then be timed, because any of them may hang.
    times_tasks: bool = False
    #: The test's `LoadProfile`, as JSON.
    profile: Mapping[str, Any] = field(default_factory=dict)
    #: Counts the master's tests, so that the scheduler can ignore late messages of an earlier one.
    test: int = 0
    #: How long the scheduler waits for workers and users to become ready.
    ready_within_s: float = 0.0
    #: Whether a supervisor quotes logs, and needs the digests of the secrets that remote workers send.
    wants_sent_secrets: bool = False
    #: `--fast-requests`.
    fast_requests: bool = False
    #: Whether the master has SWARMPROOF_NO_OPTIMIZATIONS.
    no_optimizations: bool = False
    #: Whether the user has stated a claim or given `--reads`. If not, asynchronous replicas are not read under load.
    may_read_replicas: bool = False
    #: The mark under which the run is registered at each existing cluster, by the cluster's group.
    cluster_marks: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def of(cls, options: object) -> Self:
        """Return the settings in Locust's parsed options, without the fields that only another version knows."""
        stored: dict[str, Any] = getattr(options, _OPTION, {})
        return cls(**{known.name: stored[known.name] for known in fields(cls) if known.name in stored})

    def as_options(self) -> dict[str, Any]:
        """Return the entry of the parsed options."""
        return {_OPTION: dict(vars(self))}

    def workers_on(self, host: str) -> int:
        """Return how many processes generate the load on a host that has at least one."""
        return max(sum(one.rpartition("_")[0] == host for one in self.worker_ids), 1)

    def store(self, options: object) -> None:
        """Replace the settings in Locust's parsed options. Workers get them with the next spawn message."""
        vars(options).update(self.as_options())


class ChoosesReads(argparse._StoreAction):
    """Stores `--reads`, and notes that it was given: its value does not tell that from the default."""

    def __call__(self, parser: Any, namespace: argparse.Namespace, values: Any, option_string: Any = None) -> None:
        super().__call__(parser, namespace, values, option_string)
        replace(RunSettings.of(namespace), may_read_replicas=True).store(namespace)

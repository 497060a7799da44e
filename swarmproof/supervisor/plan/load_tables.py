"""What a plan may say about its load."""

import re
from functools import cache
from importlib import resources
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BaseModel, BeforeValidator, Field, ValidationInfo, field_validator, model_validator

from swarmproof.core.cores import free_cores
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.startup.plan_options import key_of
from swarmproof.records.breakdown.split import header_name
from swarmproof.records.loads.load import overridden
from swarmproof.records.periods import parse_load_rate
from swarmproof.targets.tables import STRICT, Duration, Environment, PathText

Rate = Annotated[str, BeforeValidator(parse_load_rate)]
Option = PathText | int | float | bool | list[PathText | int | float | bool]

NO_RATE = "arrivals and max_lateness apply to open-loop load; give it a rate"
AUTO = "auto"
MAX_WORKERS = 256


@cache
def automatic_workers(*, in_kubernetes: bool) -> int:
    """Return the number that `auto` stands for. Cached, because a plan is parsed several times. Errors: ValueError."""
    if in_kubernetes:
        raise ValueError("auto counts the cores of this machine; give the number of workers in Kubernetes")
    cores = free_cores()
    return min(cores, MAX_WORKERS) if cores > 1 else 0  # on one core, a master would only take time from its worker


class StageTable(BaseModel):
    """One stage of an open load: `rate` such as 500 or "0..5000", and for how long; only the last may go on."""

    model_config = STRICT

    rate: str | int | float
    """Requests or tasks per second, or a ramp such as `"0..5000"`."""
    duration: Duration | None = Field(None, gt=0)
    """How long the stage lasts. Optional for the last stage."""

    def __str__(self) -> str:
        return f"{self.rate}" if self.duration is None else f"{self.rate} for {self.duration:.12g}s"


class ClassTable(BaseModel):
    """The `Load` of one user class. Each key replaces that argument of the script's `Load`, and `false` removes it."""

    model_config = STRICT

    users: int | str | bool | None = None
    """A number of users, or stages such as `"0..10 in 30s, 10 for 1m"`. With a rate, the limit of users."""
    rate: int | float | str | bool | None = None
    """Tasks started per second, or stages such as `"0..20 in 1m, 20 for 5m"`."""
    start: int | float | str | bool | None = None
    """When the class begins, such as `"2m"`, or `"after Importer, Indexer"` for when those classes have finished."""
    iterations: int | bool | None = None
    """The number of tasks that all users of the class run together."""
    iterations_per_user: int | bool | None = None
    """The number of tasks that each user runs."""
    fresh_session: bool | None = None
    """Whether each task gets a new user object, with new cookies and connections."""
    stop_timeout: int | float | str | bool | None = None
    """How long a begun task may continue after a ramp-down, the last stage or the run time."""

    @field_validator("*", mode="before")
    @classmethod
    def _check_argument(cls, value: object, info: ValidationInfo) -> object:
        """Their combination can be checked only together with the script's arguments."""
        if isinstance(value, str) and value.isdecimal():  # as from {env.NAME}
            value = int(value)
        if value is not None:
            overridden(None, {"users": 1, str(info.field_name): value})
        return value


def _check_cpu(text: str) -> str:
    if not re.fullmatch(r"\d+m|\d+(\.\d+)?", text) or not float(text.removesuffix("m")):
        raise ValueError('write a number of cores, such as 1 or "500m"')
    return text


def _check_memory(text: str) -> str:
    if not re.fullmatch(r"[1-9]\d*(\.\d+)?[MG]i?", text):
        raise ValueError('write a size with a unit of Kubernetes, such as "512Mi" or "2Gi"')
    return text


def parse_toleration(text: str) -> dict[str, str]:
    """Return the toleration for a taint as `kubectl taint` spells it. Errors: ValueError."""
    found = re.fullmatch(r"(?P<key>[\w./-]+)(=(?P<value>[\w.-]*))?(:(?P<effect>(Prefer)?NoSchedule|NoExecute))?", text)
    if not found:
        raise ValueError('write a taint as KEY[=VALUE][:EFFECT], such as "pool=load:NoSchedule"')
    fields = {name: value for name, value in found.groupdict().items() if value is not None}
    return fields | {"operator": "Equal" if "value" in fields else "Exists"}


def _check_taint(value: object) -> object:
    parse_toleration(value if isinstance(value, str) else "")
    return value


def _check_labels(labels: dict[str, str]) -> dict[str, str]:
    if reserved := [key for key in labels if key.startswith("swarmproof/")]:
        raise ValueError(f"the label {reserved[0]} is reserved for swarmproof")
    return labels


Cores = Annotated[
    str, BeforeValidator(lambda value: str(value) if type(value) in (int, float) else value), AfterValidator(_check_cpu)
]
Memory = Annotated[str, AfterValidator(_check_memory)]


class KubernetesTable(BaseModel):
    """Runs the workers as a Job in Kubernetes."""

    model_config = STRICT

    image: str = Field(min_length=1)
    """An image with the same swarmproof and Locust as this machine. `swarmproof new workers` writes its Dockerfile."""
    context: str | None = Field(None, min_length=1)
    """The context in the kubeconfig. Default: that of the plan's `kubernetes` target, never the current one."""
    namespace: str | None = Field(None, min_length=1)
    """An existing namespace for the Job. Default: that of the plan's `kubernetes` target."""
    kubeconfig: PathText | None = None
    """The kubeconfig file. Default: that of the target, or `KUBECONFIG`, or `~/.kube/config`."""
    cpu: Cores = "500m"
    """The CPU that each pod requests."""
    cpu_limit: Cores | None = None
    """Each pod's CPU limit, for namespaces that require one. A worker that it stops delays its requests."""
    memory: Memory = "512Mi"
    """Each pod's memory, as its request and its limit."""
    files: list[PathText] = []
    """Further files for the workers. Prefer `files` in `[load]`."""
    variables: list[str] = []
    """Names of this shell's variables that the workers get, besides `env` of `[load]`."""
    node_selector: dict[str, str] = {}
    """Labels of the nodes on which the pods may run."""
    tolerations: list[Annotated[str, BeforeValidator(_check_taint)]] = []
    """Taints that the pods tolerate, such as `"pool=load:NoSchedule"`. An omitted value or effect matches any."""
    labels: Annotated[dict[str, str], AfterValidator(_check_labels)] = {}
    """Labels of the Job and its pods, such as those that a NetworkPolicy admits."""
    annotations: dict[str, str] = {}
    """Annotations of the Job and its pods."""
    pull_with: str | None = None
    """The name of an existing Secret with the login for the image's registry."""
    start_within: Duration = Field(120.0, gt=0)
    """How long the pods may take to be scheduled, pull the image and start."""


class LoadTable(BaseModel):
    """The load: which scenario, how many users, how long. `rate` (or stages) makes it open, `engine` fast."""

    model_config = STRICT

    locustfile: PathText
    """A built-in scenario by name, or locustfiles and folders (comma-separated, relative to the plan)."""
    users: int = Field(20, ge=1)
    """Number of users."""
    spawn_rate: float | None = Field(None, gt=0)
    """Users started per second; all at once by default."""
    rate: Rate | None = None
    """Open-loop load: total requests or tasks per second, whether or not the server keeps up."""
    rate_counts: Literal["auto", "requests", "tasks"] = "auto"
    """What the rate counts; `auto` is the requests of swarmproof's user classes, or tasks if there is no such class."""
    stage: list[StageTable] = []
    """Open-loop load in stages, as `[[load.stage]]` tables. Prefer stages in `rate`."""
    arrivals: Literal["constant", "poisson"] = "constant"
    """Open-loop load: evenly spaced, or at random as from many independent clients."""
    max_lateness: Duration | None = Field(None, gt=0)
    """Open-loop load: a request that no user could send within this time is dropped and counted; 10 s by default."""
    iterations: int | None = Field(None, ge=1)
    """The number of tasks that all users run together. The run then needs no `run_time`, which is only a cap."""
    classes: dict[str, ClassTable] = {}
    """The load of single user classes, as `[load.classes.NAME]` tables. The other classes share `users` and `rate`."""
    run_time: Duration | None = None
    """Duration of the load. Without it, a run with faults [ends by itself](faults.md#phases-of-a-run)."""
    warm_up: Duration | None = None
    """The start of the load that the baseline, figures and thresholds leave out. Faults' times include it."""
    login_wait: Duration | None = None
    """Faults [wait for `on_start`](faults.md#phases-of-a-run), unless no user finishes it for this long."""
    workers: int = Field(0, ge=0, le=MAX_WORKERS)
    """Locust worker processes; 0 is one process for everything, and `"auto"` is one for each free core."""
    files: list[PathText] = []
    """Further files, folders or patterns for [remote workers](../guides/fleets.md#files), relative to the plan."""
    kubernetes: KubernetesTable | None = None
    """Run the workers [in Kubernetes](../guides/fleets.md#workers-in-kubernetes), as a `[load.kubernetes]` table."""
    host: str | None = None
    """The address to load: an external system, or a reference such as `{app.url}`."""
    env: Environment = {}
    """Environment variables for the locustfile. References such as `{postgres.url}` are replaced."""
    engine: bool = False
    """Drive all connections in one loop instead of running tasks, for throughput."""
    fast_requests: bool = False
    """Send the requests of Locust's `HttpUser` [with less CPU time](../guides/performance.md#fast-requests)."""
    split_by: Annotated[str, AfterValidator(header_name)] | None = None
    """A header of the replies, such as the instance, [by which times are divided](reports.md#times-by-header)."""
    options: dict[str, Option] = {}
    """Options of the scenario, as `depth = 8` for `--depth 8`; a list gives several values."""

    @model_validator(mode="before")
    @classmethod
    def _count_workers(cls, values: Any) -> Any:
        if isinstance(values, dict) and values.get("workers") == AUTO:
            return values | {"workers": automatic_workers(in_kubernetes="kubernetes" in values)}
        return values

    @model_validator(mode="after")
    def _one_schedule(self) -> LoadTable:
        if self.stage and self.rate is not None:
            raise ValueError("give rate or [[load.stage]], not both")
        if self.needs_class_rate and self.is_built_in and not self.classes:
            raise ValueError(NO_RATE)
        self.check_options()
        return self

    @property
    def needs_class_rate(self) -> bool:
        """Whether it has keys for a rate, which only the `Load` of a class could supply."""
        return self.schedule() is None and (self.arrivals != "constant" or self.max_lateness is not None)

    @property
    def class_loads(self) -> dict[str, dict[str, Any]]:
        """The arguments of `Load` that the plan sets, by class."""
        return {name: table.model_dump(exclude_none=True) for name, table in self.classes.items()}

    @property
    def is_built_in(self) -> bool:
        """Whether `locustfile` names one built-in scenario."""
        name = self.locustfile
        return name.isidentifier() and (resources.files("swarmproof") / "locustfiles" / f"{name}.py").is_file()

    def check_options(self) -> None:
        """Raise ValueError for an entry of `options` that another key of this table would override."""
        decided = {"users", "spawn_rate", "locustfile", *(["run_time"] if self.run_time is not None else [])}
        if self.schedule() is not None and self.is_built_in:  # a locustfile may have options of these names
            decided |= {"rate", "arrivals", "arrivals_seed", *(["max_lateness"] if self.max_lateness else [])}
        if self.iterations and self.is_built_in:
            decided.add("iterations")
        if self.split_by and self.locust_options.get("engine"):
            raise ValueError("the engine keeps no headers, so its times cannot be split; leave out one of the two")
        for name in decided.intersection(map(key_of, self.options)):
            key = "`seed` in the plan" if name == "arrivals_seed" else f"`{name}` in [load]"
            raise ValueError(f"the option {name} would have no effect; set {key} instead")

    def schedule(self) -> str | None:
        """The rate with all its stages; None for a closed load."""
        if self.rate is not None:
            return self.rate
        return parse_load_rate(" then ".join(map(str, self.stage))) if self.stage else None

    @property
    def locust_options(self) -> dict[str, Option]:
        """`options`, and those that the other keys stand for."""
        counts: dict[str, Option] = {} if self.rate_counts == "auto" else {"rate_counts": self.rate_counts}
        keys = {name: getattr(self, name) for name, option in OPTIONS.items() if option.is_load_key}
        return {**counts, **self.options, **{name: value for name, value in keys.items() if value}}

"""The [[fault]] table of a plan."""

import re
from difflib import get_close_matches
from typing import Annotated, Final, Literal, NamedTuple, Self

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    ModelWrapValidatorHandler,
    PrivateAttr,
    ValidationError,
    field_validator,
    model_validator,
)

from swarmproof.faults.schedule import FaultMistake, FaultSpec, canonical, check_kind, fault_spec, option_of
from swarmproof.records.periods import parse_period_s
from swarmproof.records.run.fault_traits import SPIKE
from swarmproof.records.run.faults import SPIKE_TARGET
from swarmproof.targets.tables import Duration
lazy from swarmproof.faults.catalogue import CATALOGUE
lazy from swarmproof.faults.kinds.commands import COMMAND
lazy from swarmproof.faults.options import RESERVED

#: Part of the format of run.json: every stored fault has these keys, with null for an option that was not given.
FAULT_OPTIONS: Final = (
    *("mode", "delay", "share", "bytes", "cut_links", "torn"),
    *("names", "jump", "drift", "command", "check", "heal"),
)

#: A share of the run time refers to this length if the load has none.
NOMINAL_RUN_TIME_S: Final = 25.0
#: A shorter test of the main job is too short for load, an election and the recovery.
SHORTEST_WITH_KILL_S: Final = 5.0
_SHARE: Final = re.compile(r"\s*([0-9]{1,2}(?:\.[0-9]{1,6})?)\s*%\s*")


class _Relative(NamedTuple):
    """A time that is a share of the run time, and the fault's length as it was written."""

    share: float
    restart_after_s: float | None
    for_s: float | None


def _share_in(at: object) -> float | None:
    found = _SHARE.fullmatch(at) if isinstance(at, str) else None
    return float(found[1]) / 100 if found else None


class FaultTable(BaseModel):
    """One fault. Any further keys are the options that its kind declares."""

    model_config = ConfigDict(extra="allow", frozen=True, defer_build=True)

    kind: str
    """The kind of fault; `swarmproof faults` lists them with their options."""
    target: str
    """`leader`, `follower`, `node N`, `majority`, `all` or a name; also `leader of NAME` and `random of NAME`."""
    at: Duration | None = None
    """When to inject it, after the start of the load; or [a share of the run time](faults.md#targets-and-timing)."""
    every: Annotated[tuple[float, float], BeforeValidator(parse_period_s)] | None = None
    """The interval at which it repeats, such as `"20s ± 2s"`."""
    restart_after: Duration | None = None
    """How long a killed process stays down."""
    for_: Duration | None = Field(None, alias="for")
    """How long any other fault lasts."""
    count: int | None = Field(None, ge=1)
    """The maximum number of injections, with `every`."""
    after_operations: int | None = Field(None, ge=1)
    """Inject it after this many operations, instead of `at`."""
    in_flight: int | None = Field(None, ge=1)
    """Inject it when this many writes are in flight on the leader, if the cluster reports that number."""
    toxics: list[str] = []
    """For `link`: the toxics to apply, such as `"latency=50ms±10ms"`."""
    links: Literal["peers", "clients"] | None = None
    """For `link`: the links between nodes, or those of the clients."""

    _relative: _Relative | None = PrivateAttr(None)

    @property
    def follows_run_time(self) -> bool:
        """Whether `at` was written as a share, such as "40%"."""
        return self._relative is not None

    def fits_main_job(self, run_time_s: float | None) -> bool:
        """Whether the main job injects it. One with a fixed time is always due, so that a run cannot pass without."""
        return not self.follows_run_time or run_time_s is None or run_time_s >= SHORTEST_WITH_KILL_S

    def fitted(self, run_time_s: float | None) -> Self:
        """Return the fault as it is injected into a load of this length. In a short load, it is shorter too."""
        if self._relative is None:
            return self
        length_s = run_time_s or NOMINAL_RUN_TIME_S
        scale = min(1.0, length_s / NOMINAL_RUN_TIME_S)
        lengths = {"restart_after": self._relative.restart_after_s, "for_": self._relative.for_s}
        times = {key: round(seconds * scale, 3) for key, seconds in lengths.items() if seconds is not None}
        return self.model_copy(update=times | {"at": round(self._relative.share * length_s, 3)})

    @model_validator(mode="wrap")
    @classmethod
    def _with_share(cls, table: object, validate: ModelWrapValidatorHandler[Self]) -> Self:
        if not isinstance(table, dict) or (share := _share_in(table.get("at"))) is None:
            return validate(table)
        fault = validate(table | {"at": f"{share * NOMINAL_RUN_TIME_S:.3f}s"})
        fault._relative = _Relative(share, fault.restart_after, fault.for_)
        return fault

    @classmethod
    def from_spec(cls, spec: FaultSpec) -> FaultTable:
        """The table that means the same as a parsed `--fault`."""
        same = ("kind", "target", "count", "after_operations", "in_flight", "toxics", "links")
        every = f"{spec.every_s}s ± {spec.jitter_s}s" if spec.every_s is not None else None
        times = {"at": spec.at_s, "for": spec.heal_after_s, "every": every}
        return cls.model_validate({key: getattr(spec, key) for key in same} | times | dict(spec.options))

    @model_validator(mode="before")
    @classmethod
    def _with_options(cls, table: object) -> object:
        if not isinstance(table, dict):
            return table
        if isinstance(table.get("kind"), str) and isinstance(table.get("target"), str):
            kind, target = canonical(table["kind"], table["target"])
            table = {**table, "kind": kind, "target": target}
        for key, value in table.items():
            if key not in RESERVED and not (value is None and key in FAULT_OPTIONS):
                _check_option(table.get("kind"), key, value)
        # For a command, `target` is only a label. Each of `FAULT_OPTIONS` is a key of run.json.
        label = {"target": "system"} if table.get("kind") == COMMAND else {}
        label |= {"target": SPIKE_TARGET} if table.get("kind") == SPIKE else {}
        return {**dict.fromkeys(FAULT_OPTIONS), **label, **table}

    @field_validator("kind")
    @classmethod
    def _known(cls, kind: str) -> str:
        return check_kind(kind)

    @model_validator(mode="after")
    def _complete(self) -> FaultTable:
        if self.restart_after is not None and self.for_ is not None:
            raise ValueError("give restart_after or for, not both")
        self.spec()
        return self

    def templates(self) -> list[tuple[str, str]]:
        """(key, text) for each text that may contain references."""
        spec = self.spec()
        return list(spec.options) if spec.kind == COMMAND else spec.version.texts() if spec.version else []

    def spec(self) -> FaultSpec:
        given = (self.model_extra or {}).items()
        return fault_spec(
            self.kind,
            self.target,
            at_s=self.at,
            period=self.every,
            count=self.count,
            heal_after_s=self.restart_after if self.restart_after is not None else self.for_,
            after_operations=self.after_operations,
            in_flight=self.in_flight,
            toxics=self.toxics,
            links=self.links,
            options=[(name, option_of(self.kind, name).text(value)) for name, value in given if value is not None],
        )


def _check_option(kind: object, key: str, value: object) -> None:
    """Raise an error that is located at the key, so that the message can give its line."""
    try:
        accepted = [option.name for option in CATALOGUE[check_kind(str(kind))].accepts]
    except FaultMistake:
        if kind is not None or key in FAULT_OPTIONS:
            return  # the error in `kind` is reported
        accepted = []
    if key not in accepted and (not accepted or get_close_matches(str(key), RESERVED)):
        raise ValidationError.from_exception_data("fault", [{"type": "extra_forbidden", "loc": (key,), "input": value}])
    try:
        option = option_of(str(kind), key)
        option.read(option.text(value))
    except ValueError as error:
        raise ValidationError.from_exception_data(
            "fault", [{"type": "value_error", "loc": (key,), "input": value, "ctx": {"error": error}}]
        ) from error

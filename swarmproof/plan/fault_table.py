"""What a plan may say about its faults."""

from typing import Annotated, Literal

from pydantic import BaseModel, BeforeValidator, Field, field_validator, model_validator

from swarmproof.faults.commands import COMMAND
from swarmproof.faults.schedule import FaultSpec, check_kind, fault_spec
from swarmproof.records.periods import parse_period_s
from swarmproof.targets.tables import STRICT, Duration

# Keys of a [[fault]] that only some kinds have; the catalogue says which.
FAULT_OPTIONS = (
    "mode",
    "delay",
    "share",
    "bytes",
    "cut_links",
    "torn",
    "names",
    "jump",
    "drift",
    "command",
    "check",
    "heal",
)


def _as_text(value: object) -> object:
    """`share = 1` means the same as "1"."""
    return str(value) if isinstance(value, int | float) and not isinstance(value, bool) else value


def _as_word(value: object) -> str:
    """As it is typed for `--fault`: `torn=yes`."""
    return {True: "yes", False: "no"}[value] if isinstance(value, bool) else str(value)


Text = Annotated[str, BeforeValidator(_as_text)]


class FaultTable(BaseModel):
    """One fault. `restart_after` for kill and term, `for` for pause: how long it lasts."""

    model_config = STRICT

    kind: str
    """What is done; `swarmproof faults` lists the kinds."""
    target: str
    """`leader`, `follower`, `node N`, `majority`, `all`, or the name of a target."""
    at: Duration | None = None
    """When it happens, from the start of the load."""
    every: Annotated[tuple[float, float], BeforeValidator(parse_period_s)] | None = None
    """How often it happens, such as `"20s ± 2s"`."""
    restart_after: Duration | None = None
    """How long a killed process stays down."""
    for_: Duration | None = Field(None, alias="for")
    """How long any other fault lasts."""
    count: int | None = Field(None, ge=1)
    """How often it happens at most, with `every`."""
    after_operations: int | None = Field(None, ge=1)
    """It happens after so many operations, in the place of `at`."""
    in_flight: int | None = Field(None, ge=1)
    """It happens when so many writes are under way in the leader, in the place of `at` (`raft` only)."""
    toxics: list[str] = []
    """For `link`: what its links do, such as `"latency=50ms±10ms"`."""
    links: Literal["peers", "clients"] | None = None
    """For `link`: the links between nodes, or those of the clients."""
    mode: str | None = None
    """For `mode`: the modes of a F00D server, such as `TIMEOUT`."""
    delay: Text | None = None
    """For `slow-fsync`: how much longer each fsync takes."""
    share: Text | None = None
    """For `rpc-errors`: the share of calls that fail, such as `10%`."""
    bytes: int | None = Field(None, ge=1)
    """For `log-truncate`: how much is cut off the log."""
    cut_links: Text | None = None
    """For `kill`: how long before it the node is cut off from the others, such as `"50ms"`."""
    torn: bool | None = None
    """For `power`: some of what was not synced is there all the same, in pieces."""
    names: Literal["journal", "strict"] | None = None
    """For `power`: with `"strict"`, new files and renames are lost too unless their directory was synced."""
    jump: Text | None = None
    """For `clock`: by how much the clock is wrong, such as `"-30s"`."""
    drift: Text | None = None
    """For `clock`: what it gains in each second, such as `"1%"`, or loses: `"-1%"`."""
    command: str | None = None
    """For `command`: what `sh` is to do, such as `"ssh n1 systemctl stop redis"`."""
    check: str | None = None
    """For `command`: ends with exit code 0 when the command has taken effect."""
    heal: str | None = None
    """For `command`: what undoes it, after `for` or at the end of the load."""

    @model_validator(mode="before")
    @classmethod
    def _hits_the_system(cls, table: object) -> object:
        """A command knows itself whom it hits; `target` is what the report calls that."""
        return {"target": "system", **table} if isinstance(table, dict) and table.get("kind") == COMMAND else table

    @field_validator("kind")
    @classmethod
    def _known(cls, kind: str) -> str:
        return check_kind(kind)

    @model_validator(mode="after")
    def _complete(self) -> "FaultTable":
        if self.restart_after is not None and self.for_ is not None:
            raise ValueError("give restart_after or for, not both")
        self.spec()
        return self

    def spec(self) -> FaultSpec:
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
            options=[
                (name, _as_word(getattr(self, name))) for name in FAULT_OPTIONS if getattr(self, name) is not None
            ],
        )

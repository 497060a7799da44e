"""What a healthy test consists of, and how it can end."""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Literal

from tests.end_to_end.healthy.server import Habits


class Result(StrEnum):
    PASSED = "passed"
    INVALID = "INVALID"
    UNKNOWN = "UNKNOWN"
    MISSED = "MISSED"  #: a threshold
    BROKEN = "BROKEN"  #: there is no verdict, or the server's log shows that the case did not run as it should


@dataclass(frozen=True)
class Outcome:
    result: Result
    reason: str = ""


@dataclass(frozen=True)
class Case:
    """A script against the shop of server.py. The defaults are one instance, which a plan starts."""

    script: str
    habits: Habits = field(default_factory=Habits)
    #: Further keys of the plan's `[load]`.
    load: dict = field(default_factory=dict)
    fault: str = ""
    limits: tuple[str, ...] = ()
    options: str = ""
    #: `host` and `locust` have no plan: `swarmproof run` or Locust gets the address of a running shop.
    way: Literal["plan", "host", "locust"] = "plan"
    scheme: str = "http"
    #: Whether a proxy stands before two instances.
    proxy: bool = False
    #: Replies that the log must have, each a status and the beginning of a path.
    replies: tuple[str, ...] = ("200 /page",)
    #: Error statuses that the script expects, so that they are no failures.
    handled: tuple[int, ...] = ()
    allowed: tuple[Result, ...] = (Result.PASSED,)


@dataclass(frozen=True)
class ShippedPlan:
    """A plan that comes with swarmproof. It starts other servers than the shop, so only its verdict is checked."""

    plan: str
    allowed: tuple[Result, ...] = (Result.PASSED,)

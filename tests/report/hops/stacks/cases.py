"""Each bottleneck, where its requests wait, and the change that removes it."""

from dataclasses import dataclass, field, replace
from typing import Any, Literal

from tests.report.hops.stacks.deployment import Stack


@dataclass(frozen=True)
class Case:
    stack: Stack
    service: str
    #: What the healthy twin changes in the stack. It also has no `trouble`.
    fix: dict[str, Any] = field(default_factory=dict)
    #: What begins after the light stage.
    trouble: Literal["", "slow partner", "lock"] = ""
    instance: str = ""
    #: The service whose pool the line calls full, and whether it says that nginx multiplies the calls.
    pool_to: str = ""
    has_retries: bool = False

    @property
    def twin(self) -> Case:
        return Case(replace(self.stack, **self.fix), "")


#: The stacks with these rates can answer 10 requests a second.
_RISING = (5, 15)
_TWO_WORKERS: dict[str, Any] = {"workers": 2, "work_s": 0.2, "rates": _RISING}
CASES = {
    "php-workers-unix": Case(Stack("php-fpm", unix=True, **_TWO_WORKERS), "app", {"workers": 10}),
    "php-workers-tcp": Case(Stack("php-fpm", **_TWO_WORKERS), "app", {"workers": 10}),
    "php-partner-unix": Case(Stack("php-fpm", unix=True, workers=25), "partner", trouble="slow partner"),
    "gunicorn-workers-unix": Case(Stack("gunicorn", unix=True, **_TWO_WORKERS), "app", {"workers": 6}),
    "gunicorn-lock": Case(Stack("gunicorn", unix=True, workers=3), "postgres", trouble="lock"),
    "php-lock-unix": Case(Stack("php-fpm", unix=True, unix_database=True), "postgres", trouble="lock"),
    "gunicorn-lock-unix": Case(Stack("gunicorn", unix=True, unix_database=True, workers=3), "postgres", trouble="lock"),
    "node-pool": Case(Stack("node", workers=1, query_s=0.1, rates=_RISING), "app", {"workers": 10}, pool_to="postgres"),
    "node-cpu": Case(Stack("node", cpu_s=0.1, rates=_RISING), "app", {"cpu_s": 0.005}),
    "node-instance": Case(Stack("node", instances=2, slow_instance=2), "app", {"slow_instance": 0}, instance="app2"),
    "node-retries": Case(
        Stack("node", instances=2, proxy_timeout_s=1), "partner", trouble="slow partner", has_retries=True
    ),
}

"""A container's health check: its latest result, running it on demand, and when the engine starts it.

If a container is frozen while a check is starting, the engine cannot inspect or resume it until that check times out.
"""

import time
from datetime import datetime
from typing import Any, Final

from swarmproof.core.redaction.logs import quote_output
from swarmproof.systems.compose.container import Container
from swarmproof.systems.compose.engine import EngineError
from swarmproof.targets.base import HealthCheck

_DEFAULT_INTERVAL_NS: Final = 30_000_000_000
_DEFAULT_TIMEOUT_NS: Final = 30_000_000_000
_DEFAULT_RETRIES: Final = 3
_CHECK_OUTPUT_CHARS: Final = 200
#: The time that a request to pause may take to arrive. At most half of the interval is reserved for it.
_MARGIN_S: Final = 0.5


def last_check(container: Container) -> HealthCheck | None:
    """The status alone would mislead: the engine sets it to unhealthy on a pause, until the next check."""
    try:
        details = container.inspect()
    except EngineError:
        return None
    health = details["State"].get("Health") or {}
    if details["State"]["Status"] != "running" or not health.get("Log"):
        return None
    last, retries = health["Log"][-1], details["Config"]["Healthcheck"].get("Retries") or _DEFAULT_RETRIES
    is_starting, is_unhealthy = health["Status"] == "starting", health["FailingStreak"] >= retries
    return HealthCheck(last["End"], last["ExitCode"] == 0, is_starting, is_unhealthy)


def run_check(container: Container) -> str:
    """Run the health check now, as the engine would. Returns why it failed, or "". Errors: EngineError."""
    config = container.inspect()["Config"]
    form, *words = config["Healthcheck"]["Test"]
    command = [*(config.get("Shell") or ["/bin/sh", "-c"]), *words] if form == "CMD-SHELL" else words
    timeout_s = (config["Healthcheck"].get("Timeout") or _DEFAULT_TIMEOUT_NS) / 1e9
    try:
        code, output = container.engine.execute(container.id, command, timeout_s)
    except EngineError as error:
        if not isinstance(error.__cause__, TimeoutError):
            raise
        return f"its health check does not end within {timeout_s:g} s"
    return describe_failure(code, output) if code else ""


def describe_failure(code: int, output: str) -> str:
    output = " ".join(quote_output(output).split())[-_CHECK_OUTPUT_CHARS:]
    return f"its health check exits with code {code}" + (f" ({output})" if output else "")


def check_is_starting(container: Container) -> bool:
    """Whether a health check is starting, or about to. One that already runs can be frozen safely."""
    try:
        details = container.inspect()
        if details["State"]["Status"] != "running":
            return False
        commands = [container.engine.call("GET", f"/exec/{one}/json") for one in details.get("ExecIDs") or ()]
    except EngineError:
        return True
    check = details["Config"]["Healthcheck"]
    if checks := [one for one in commands if _last_word(one["ProcessConfig"]) == check["Test"][-1]]:
        return not all(one["Pid"] for one in checks)
    # The interval counts from the start, the end of the last check or the end of a pause, whichever is latest.
    state = details["State"]
    stamps = [state["StartedAt"], *(one["End"] for one in (state.get("Health") or {}).get("Log") or ())]
    since = max(container.resumed_at, *(datetime.fromisoformat(stamp).timestamp() for stamp in stamps))
    interval_s: float = (check.get("Interval") or _DEFAULT_INTERVAL_NS) / 1e9
    return time.time() - since > interval_s - min(_MARGIN_S, interval_s / 2)


def _last_word(process: dict[str, Any]) -> str:
    return str((process.get("arguments") or [process["entrypoint"]])[-1])

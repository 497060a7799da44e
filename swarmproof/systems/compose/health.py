"""When the engine starts a container's health checks.

If a container is frozen while a check is starting, the engine cannot inspect or resume it until that check times out.
"""

import time
from datetime import datetime
from typing import Any, Final

from swarmproof.systems.compose.container import Container
from swarmproof.systems.compose.engine import EngineError

_DEFAULT_INTERVAL_NS: Final = 30_000_000_000
#: The time that a request to pause may take to arrive. At most half of the interval is reserved for it.
_MARGIN_S: Final = 0.5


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

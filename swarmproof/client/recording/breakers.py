"""`--breaker` and the circuit breakers of this process, one for each address."""

from typing import Any

from locust import events
from locust.env import Environment

from swarmproof.load import options
from swarmproof.load.options.own import own_option
from swarmproof.load.options.timeouts import BREAKER_RESET_S
lazy from swarmproof.client.recording.breaker import RecordedBreaker

options.offer("breaker", "breaker_reset")

_breakers: dict[tuple[int, str], RecordedBreaker] = {}


def breaker_of(environment: Environment, address: str) -> RecordedBreaker | None:
    """The breaker of this process for `address`; None without `--breaker`."""
    parsed = environment.parsed_options
    if not own_option(parsed, "breaker", False):
        return None
    key = (id(environment), address)
    if key not in _breakers:
        reset_s = own_option(parsed, "breaker_reset", BREAKER_RESET_S)
        _breakers[key] = RecordedBreaker(address, float(reset_s))
    return _breakers[key]


@events.test_start.add_listener  # type: ignore[untyped-decorator]
def forget_the_last_run(environment: Environment, **_: Any) -> None:
    """A run that is started again from the web UI begins with its breakers closed and nothing refused."""
    for key in [key for key in _breakers if key[0] == id(environment)]:
        del _breakers[key]

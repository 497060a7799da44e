"""Options that the clients must share with a server that the run has started, such as `--ack` of a F00D device.

The server's value is the option's default. Another one is refused, since it would make a healthy server look wrong.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from swarmproof.load.locust_adapter.parsers import actions_of
from swarmproof.load.options.own import is_own, own_name
from swarmproof.load.options.plan_context import PLAN_CONTEXT

if TYPE_CHECKING:
    from locust.env import Environment


def set_defaults(parser: Any, target_options: Mapping[str, Sequence[str]]) -> None:
    """Give those of the options that this locustfile has the value of their server."""
    for action in filter(is_own, actions_of(parser)):
        if values := target_options.get(action.dest.removeprefix("swarmproof_")):
            action.default = values[0]


def options_of_targets(environment: Environment) -> Mapping[str, Sequence[str]]:
    """By option, the values that fit the servers under load."""
    return plan.target_options if (plan := PLAN_CONTEXT.get(environment)) else {}


def why_options_misfit(environment: Environment, given: Mapping[str, Any]) -> str:
    """Return the refusal of a value that does not fit its server, or "". `given` has the values by attribute."""
    for name, values in options_of_targets(environment).items():
        value = given.get(own_name(environment.parsed_options, name), values[0])
        if value not in values:
            flag = f"--{name.replace('_', '-')}"
            return (
                f"{flag} {value} does not fit the server, which was started with {flag} {values[0]}; "
                f"choose {' or '.join(values)}, or start again with {flag} {value} on the command line"
            )
    return ""

"""Decides whether the extension takes part in a program that uses Locust as a library."""

from typing import TYPE_CHECKING

from swarmproof.load.control import fast_requests
from swarmproof.load.locust_adapter.startup import runs_locustfile
from swarmproof.load.options.own import has_own_options
from swarmproof.load.process.verdicts.claims import asks_for_records
from swarmproof.load.setups.registry import SETUPS

if TYPE_CHECKING:
    from locust.env import Environment


def is_extended(environment: Environment) -> bool:
    """Whether `init` attaches the extension. Without a locustfile, the test must have options and a use for it."""
    if (options := environment.parsed_options) is None:
        return False
    has_our_form = environment.web_ui is not None and has_own_options(options)
    return (
        runs_locustfile(environment)
        or has_our_form
        or bool(SETUPS.declared)
        or fast_requests.is_requested(options)
        or asks_for_records(environment)
    )

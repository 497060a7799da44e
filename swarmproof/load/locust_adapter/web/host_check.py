"""Removes the check of hosts and origins that Locust's web UI has since 2.49, where `web_guard` replaces it.

Locust's check covers only writes, and refuses requests that ours accepts: those of a script that uses an internal
name, and those from behind a proxy that changes `Host`.
"""

from typing import Any, Final

from locust import argument_parser
from locust.web import WebUI

from swarmproof.load.locust_adapter.environment.parts import app_of
from swarmproof.load.locust_adapter.parsers import remove_option
from swarmproof.load.locust_adapter.patches import Function, around

OPTION: Final = "--web-allowed-hosts"
_HOOK: Final = "reject_cross_origin_writes"


def remove_host_option() -> None:
    """Free the option's name. Locust then treats it as a custom option, which a master sends to its workers."""

    @around(argument_parser, "setup_parser_arguments")
    def set_up_without_option(set_up: Function, parser: Any) -> None:
        set_up(parser)
        remove_option(parser, OPTION)


def remove_host_check(web_ui: WebUI) -> list[str]:
    """Returns the names that it allowed, which a program may have passed to `create_web_ui`."""
    hooks = app_of(web_ui).before_request_funcs.get(None, [])
    hooks[:] = [hook for hook in hooks if getattr(hook, "__name__", "") != _HOOK]
    return sorted(getattr(web_ui, "allowed_hosts", ()))

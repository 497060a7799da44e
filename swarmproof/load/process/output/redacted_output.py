"""Passes Locust's own output through `core.redaction`: log, console, failures and exceptions."""

import sys
from typing import Any

from locust import events
from locust.env import Environment

from swarmproof.core.redaction import redact, remember, remember_process, remember_secret
from swarmproof.core.redaction.messages import declared_secrets
from swarmproof.core.redaction.options import remember_secret_flags
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.load.fleet.distributed.sent_secrets import collect_sent_secrets
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.output import filter_errors
from swarmproof.load.locust_adapter.parsers import secret_names, secret_spellings
from swarmproof.load.locust_adapter.runtime.logs import redact_streams
from swarmproof.load.process.library_use import is_extended
from swarmproof.load.setups.registry import SETUPS

#: The newest parser: it knows which options the locustfile declares with `is_secret=True`.
_parser: Any = None


def redact_locust_output() -> None:
    """Start redacting Locust's output. Call it once, before Locust fires `init`."""
    remember_process()
    collect_sent_secrets()
    filter_errors(redact)
    events.init_command_line_parser.add_listener(_keep_parser)
    # Before the locustfile's listeners, which may print.
    prepend_listener(events.init, _on_init)
    prepend_listener(events.test_start, _remember_options)
    SETUPS.before.append(_remember_options)


def secret_flags() -> list[str]:
    """Return the flags of the options that are declared with `is_secret=True`."""
    return secret_spellings(_parser, sys.argv[1:]) if _parser else []


def newest_parser() -> Any:
    """Return the parser that has the locustfile's options; None if a program uses Locust without one."""
    return _parser


def _keep_parser(parser: Any, **_: Any) -> None:
    global _parser
    _parser = parser


def _on_init(environment: Environment, **_: Any) -> None:
    _remember_options(environment)
    # `run_single_user` names a locustfile too. Any other program that uses Locust as a library keeps its streams.
    if environment.locustfile or is_extended(environment):
        redact_streams("stdout", "stderr")


def _remember_options(environment: Environment, **_: Any) -> None:
    """Remember the secrets in logins, options and hosts, which may come from a file, the web form or the master."""
    options = getattr(environment.parsed_options, "__dict__", {})
    remember(options)
    remember_secret_flags(secret_flags())
    remember({"hosts": [environment.host, *(user.host for user in environment.user_classes)]})
    for name in secret_names(_parser) if _parser else ():
        remember_secret(str(options.get(name) or ""))
    for secret in declared_secrets(environment.user_classes):
        remember_secret(secret)
        remember_login(secret)  # remote workers cannot reach the supervisor

"""Protects the two ports that Locust opens, and tells the user who can reach them.

address     with a key or login    without
loopback    a notice               a notice, which names the option for other machines
any other   nothing                one warning

A supervisor prints the notices itself, because it knows whether the user will start workers.
"""

import functools
import logging
import sys
from typing import Any, Final

import zmq
from locust import events
from locust.env import Environment
from locust.runners import MasterRunner
from locust.web import WebUI

from swarmproof.core.fleet_key import KEY_VARIABLE
from swarmproof.core.network.local_hosts import is_loopback
from swarmproof.load.fleet.joining.channel import exit_with_error, secure_channel
from swarmproof.load.locust_adapter.channel.sockets import listen_on_ipv6_loopback, socket_of
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.membership.forks import end_forks_with_parent
from swarmproof.load.locust_adapter.parsers import actions_by_flag
from swarmproof.load.locust_adapter.web.application import before_start
from swarmproof.load.options.option import Scope
from swarmproof.load.options.own import add_own_options, has_own_options, is_planned
from swarmproof.load.options.parser import add_scope
from swarmproof.load.startup.bind_hosts import DEFAULT_BIND_HOST, MASTER_NOTICE, WEB_NOTICE
from swarmproof.load.startup.script_output import announce_warning
from swarmproof.load.startup.settings import ERROR_PREFIX
from swarmproof.load.web_guard import guard_web_ui, login

logger = logging.getLogger("swarmproof.fleet")

_LISTENERS: Final = {"--master-bind-host": "the master", "--web-host": "the web UI"}


@functools.cache
def protect_ports() -> None:
    """Call it before Locust parses its options."""
    end_forks_with_parent()  # also after a refusal
    secure_channel()
    guard_web_ui()
    add_own_options(functools.partial(add_scope, Scope.PORTS))
    listen_on_ipv6_loopback()
    prepend_listener(events.init_command_line_parser, _set_defaults)  # first, so that a script can set its own
    events.init.add_listener(_on_init)


def _set_defaults(parser: Any, **_: Any) -> None:
    actions = actions_by_flag(parser)
    for flag in _LISTENERS.keys() & actions.keys():
        action = actions[flag]
        action.default, action.type = DEFAULT_BIND_HOST, _bind_host
        action.help = f"Address on which {_LISTENERS[flag]} listens, or '*' for all. Defaults to {DEFAULT_BIND_HOST}."


def _bind_host(text: str) -> str:
    """An empty value, as from a variable that is not set, names no address. Locust would take it for all of them."""
    return text.strip() or DEFAULT_BIND_HOST


def _on_init(environment: Environment, **_: Any) -> None:
    if not has_own_options(options := environment.parsed_options):
        return  # a program that uses Locust as a library has chosen the addresses itself
    is_supervised = is_planned(options)
    if isinstance(runner := environment.runner, MasterRunner):
        _report_master(runner, is_supervised=is_supervised)
    if web_ui := environment.web_ui:
        # By then every listener of `init` has run, and a locustfile has installed its own login.
        before_start(web_ui, lambda: _report_web_ui(web_ui, is_supervised=is_supervised))


def _report_master(runner: MasterRunner, *, is_supervised: bool) -> None:
    if is_loopback(host := runner.master_bind_host):
        if not is_supervised:
            logger.info(MASTER_NOTICE)
    elif socket_of(runner).mechanism != zmq.CURVE:
        _warn(
            f"the master listens on {host} without a key, so anyone who reaches it can join and get the script and "
            f"its secrets; set {KEY_VARIABLE} here and on the workers",
            is_supervised=is_supervised,
        )


def _report_web_ui(web_ui: WebUI, *, is_supervised: bool) -> None:
    if sentence := login.problem(web_ui):
        if is_supervised:
            sys.exit(ERROR_PREFIX + sentence)
        exit_with_error(sentence)
    if is_loopback(web_ui.host):
        if not is_supervised:
            logger.info(WEB_NOTICE)
    elif not web_ui.web_login:
        _warn(
            f"the web UI listens on {web_ui.host or '*'} without a login, so anyone who reaches it can control the "
            f"test; set {login.PASSWORD_VARIABLE} and add --web-login",
            is_supervised=is_supervised,
        )


def _warn(text: str, *, is_supervised: bool) -> None:
    if is_supervised:
        announce_warning(text)
    else:
        logger.warning("%s", text)

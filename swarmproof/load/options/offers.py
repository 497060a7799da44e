"""The command-line options of the scenarios, which Locust also shows as fields of its web form.

A user module *offers* the options that it reads; a locustfile therefore has exactly those of its users. They are
registered when Locust builds its parser, and reach workers from the master. None of them defaults to None: the
web form converts what was typed to the type of the default.
"""

import argparse
import functools
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from swarmproof.load.locust_adapter.runtime.loop_clock import update_clock_at_init
from swarmproof.load.options.own import add_own_options, own_option
from swarmproof.load.options.run_settings import ChoosesReads
from swarmproof.load.options.timeouts import CONNECT_DEADLINE_S, REPLY_TIMEOUT_S
from swarmproof.records.durations import parse_duration_s
from swarmproof.records.loads.load import MAX_ITERATIONS
from swarmproof.records.rates import parse_stages
from swarmproof.targets.stores.options import StoreOption
from swarmproof.targets.stores.systems import SYSTEMS

# Above this the pending map, not the wire, is what is measured; a server's own limits are far below.
MAX_DEPTH: Final = 10_000

# As long as a client would wait at the very most: beyond it an arrival tells nothing more, and the run says so.
MAX_LATENESS_S: Final = 10.0


class OptionMistake(Exception):
    """A value that an option cannot have, in one sentence."""


def whole(low: int, high: int) -> Callable[[str], int]:
    """The type of an option that is a whole number between these two."""

    def whole_number(text: str) -> int:
        try:
            value = int(text)
        except ValueError:
            raise argparse.ArgumentTypeError(f"{text!r} is not a whole number") from None
        if not low <= value <= high:
            raise argparse.ArgumentTypeError(f"{value} is not between {low} and {high}")
        return value

    return whole_number


def _seconds(text: str) -> float:
    try:
        value = parse_duration_s(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of seconds") from None
    if not 0 < value <= 3600:
        raise argparse.ArgumentTypeError(f"{value:g} is not between 0 and 3600 seconds")
    return value


def _pause(text: str) -> float:
    try:
        value = parse_duration_s(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of seconds") from None
    if not 0 <= value <= 3600:
        raise argparse.ArgumentTypeError(f"{value:g} is not between 0 and 3600 seconds")
    return value


def _ratio(text: str) -> float:
    try:
        value = float(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number") from None
    if not 0 <= value <= 1_000:
        raise argparse.ArgumentTypeError(f"{value:g} is not between 0 and 1000")
    return value


def _rate(text: str) -> str:
    try:
        if text.strip():
            parse_stages(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    return text.strip()


# What an envelope of the largest frame carries; users of a protocol that carries more raise the option's ceiling.
MAX_PAYLOAD_BYTES: Final = 1_048_554


class _Options(dict[str, dict[str, Any]]):
    """Parser arguments by option. The systems are loaded only to look up one of their options."""

    def __missing__(self, name: str) -> dict[str, Any]:
        return _settings(name)


OPTIONS = _Options()
OPTIONS |= {
    "payload_bytes": {
        "type": whole(0, MAX_PAYLOAD_BYTES),
        "default": 64,
        "help": "size of each random payload in bytes",
    },
    "depth": {
        "type": whole(1, MAX_DEPTH),
        "default": 1,
        "help": "requests in flight per connection; -u sets the number of connections",
    },
    "engine": {
        "action": "store_true",
        "default": False,
        "help": "drive all connections in one loop instead of running tasks: several times the throughput per core "
        "(HTTP, envelope, F00D, WebSocket echo and RPC, and codecs of your own)",
    },
    "rate": {
        "type": _rate,
        "default": "",
        "help": "open-loop load: total requests or tasks per second, however slow the server is: 5000, "
        "'0..5000 in 30s' or '1000 for 10s then 2000'; by default each user waits for its reply",
    },
    "rate_counts": {
        "choices": ["auto", "requests", "tasks"],
        "default": "auto",
        "help": "open-loop load: what --rate counts; auto is the requests of swarmproof's user classes, or tasks if "
        "there is no such class",
    },
    "arrivals": {
        "choices": ["constant", "poisson"],
        "default": "constant",
        "help": "open-loop load: evenly spaced arrivals, or random ones as from many independent clients",
    },
    "max_lateness": {
        "type": _seconds,
        "default": MAX_LATENESS_S,
        "help": "open-loop load: drop and count arrivals that could not be sent within this many seconds",
    },
    "arrivals_seed": {
        "type": whole(0, 2**63 - 1),
        "default": 0,
        "help": "open-loop load: random seed for Poisson arrivals",
    },
    "iterations": {
        "type": whole(0, MAX_ITERATIONS),
        "default": 0,
        "help": "end the test after this many tasks of all users and workers together; 0 sets no limit",
    },
    "receive_times": {
        "choices": ["auto", "kernel", "process"],
        "default": "auto",
        "help": "source of reply timestamps: the kernel (Linux; slows each read) or this process; auto uses"
        " the kernel with --rate or a wait_time",
    },
    "timeout": {
        "type": _seconds,
        "default": REPLY_TIMEOUT_S,
        "help": "seconds to wait for a reply before the request counts as failed",
    },
    "tls_ca": {
        "default": "",
        "help": "file of the CA (PEM) that verifies tls://, wss://, https:// and grpcs:// servers and stores; for a "
        "store it also turns TLS on",
    },
    "connect_deadline": {
        "type": _seconds,
        "default": CONNECT_DEADLINE_S,
        "help": "seconds to keep trying to connect before a request fails",
    },
    "codec": {
        "choices": ["binary", "msgpack"],
        "default": "binary",
        "help": "envelope codec on the wire",
    },
    "ack": {
        "choices": ["raw", "framed", "any"],
        "default": "raw",
        "help": "F00D acknowledgement to expect: a bare ACK, a framed one that identifies its packet, or any reply; "
        "a reference device that the run starts sends that form",
    },
    "f00d_connections": {
        "choices": ["attempt", "reuse"],
        "default": "attempt",
        "help": "F00D connections: a new one per attempt, or one that stays open",
    },
    "attempts": {
        "type": whole(1, 100),
        "default": 2,
        "help": "F00D attempts for each packet before it counts as failed",
    },
    "f00d_connect_timeout": {
        "type": _seconds,
        "default": 1.0,
        "help": "F00D: connection timeout per attempt, in seconds",
    },
    "f00d_timeout": {
        "type": _seconds,
        "default": 1.5,
        "help": "F00D: seconds to wait for the acknowledgement in each attempt",
    },
    "f00d_retry_delay": {
        "type": _pause,
        "default": 0.25,
        "help": "F00D: seconds before the first retry; doubles with each further retry",
    },
    "f00d_retry_jitter": {
        "type": _pause,
        "default": 0.1,
        "help": "F00D: maximum random delay added to each retry, in seconds",
    },
    "f00d_metrics_port": {
        "type": lambda text: text if text == "" else str(whole(0, 65_535)(text)),
        "default": "",
        "help": "serve the F00D users' metrics as Prometheus text on 127.0.0.1 at this port, such as 9400 (0 picks "
        "one and logs it; worker i of a fleet adds i); without it they are not served",
    },
    "performance_report": {
        "default": "",
        "include_in_web_ui": False,  # the form must not choose where files are written
        "help": "print F00D's round-trip report at the end, and write it as JSON to this file, such as "
        "test-reports/performance-report.json",
    },
    "patience": {
        "type": _seconds,
        "default": 35.0,  # the wire formats' idle timeout of 30 s, and room for a busy server
        "help": "seconds within which the server must disconnect a silent hostile client",
    },
    "message": {
        "choices": ["text", "binary", "both"],
        "default": "both",
        "help": "kind of WebSocket messages to echo",
    },
    "dialect": {
        "choices": ["call", "jsonrpc"],
        "default": "call",
        "help": "RPC dialect: {id, method, params, method_type}, or strict JSON-RPC 2.0",
    },
    "keys": {
        "type": whole(1, 1_000_000),
        "default": 40,
        "help": "keys of the key-value store that all users share (half of them for appends)",
    },
    "keys_per_client": {
        "type": _ratio,
        "default": 0.0,
        "help": "keys per requested user, such as 0.5 or 2; overrides --keys unless 0",
    },
    "reads": {
        "choices": ["anywhere", "leader"],
        "default": "anywhere",
        "action": ChoosesReads,
        "help": "where key-value reads are sent: to a random node, including followers, or to the leader; "
        "asynchronous replicas are read only if this option or a claim is given",
    },
    "read_back": {
        "type": whole(0, 1_000),
        "default": 3,
        "help": "recently written keys that each client reads again after a leader change, to detect lost "
        "writes; 0 disables this",
    },
    "patient": {
        "type": whole(0, 100),
        "default": 0,
        "help": "percentage of users that wait for the store's replies without a timeout, as many applications do",
    },
    "store_password": {
        "default": "",
        "is_secret": True,
        "include_in_web_ui": False,
        "help": "password that replaces *** in the host; use SWARMPROOF_STORE_PASSWORD to keep it out of the "
        "process list",
    },
    "stale_reads": {
        "type": whole(0, 100),
        "default": 0,
        "help": "percentage of reads that may be stale: answered by a single node and not checked for linearizability",
    },
}

offered: dict[str, dict[str, Any]] = {}
#: The modules that have offered each option.
offered_by: dict[str, set[str]] = {}


@functools.cache
def store_options() -> dict[str, StoreOption]:
    """The options that the registered systems add, by name. Of two definitions, the built-in or first one holds."""
    found: dict[str, StoreOption] = {}
    for _, system in sorted(SYSTEMS.usable().items(), key=lambda item: bool(SYSTEMS.plugin(item[0]))):
        found |= {one.name: one for one in system.options if one.name not in found and one.name not in OPTIONS}
    return found


def option_conflict(scheme: str) -> str:
    """A message if the system with this URL scheme has an option that is defined differently elsewhere; or ""."""
    for kind, system in SYSTEMS.usable().items():
        if any(one.name == scheme for one in system.schemes):
            for option in system.options:
                if store_options().get(option.name) != option:
                    return f"{SYSTEMS.plugin(kind) or kind}: the option {option.name} is already defined elsewhere"
    return ""


def _settings(name: str) -> dict[str, Any]:
    """The parser's arguments for an option. The systems are loaded only for one of theirs."""
    if name in OPTIONS:
        return OPTIONS[name]
    option = store_options()[name]
    settings: dict[str, Any] = {"default": option.default, "help": option.help.replace("%", "%%")}
    if isinstance(option.default, bool):
        settings["action"] = "store_true"
    elif isinstance(option.default, int):
        settings["type"] = whole(0, option.maximum)
    elif option.choices:
        settings["choices"] = list(option.choices)
    return settings


def offer(*names: str) -> None:
    """Make these options (of OPTIONS or of a system) part of the command line and the web form."""
    module = sys._getframe(1).f_globals.get("__name__", "")
    for name in names:
        offered[name] = _settings(name)
        offered_by.setdefault(name, set()).add(module)


def offer_host(name: str, default: str, what: str) -> None:
    """Offer `--NAME-host`, for scenarios with more than one target."""
    offered[f"{name}_host"] = {"default": default, "help": f"address of the {what} (this scenario ignores --host)"}


def value(parsed_options: Any, name: str) -> Any:
    """The value of an option; its default where Locust runs as a library and has parsed nothing.

    Raises OptionMistake: a number typed into the web form has not been through the parser's checks.
    """
    settings = _settings(name)
    default = settings["default"]
    given = own_option(parsed_options, name, default)
    check = settings.get("type")
    try:
        checked = given if check is None else _converted(check, str(given))
    except argparse.ArgumentTypeError as error:
        raise OptionMistake(f"--{name.replace('_', '-')}: {error}") from None
    choices = settings.get("choices")
    if choices is not None and checked not in choices:
        raise OptionMistake(f"--{name.replace('_', '-')}: {checked!r} is not one of {', '.join(choices)}")
    return checked


@lru_cache
def _converted(convert: Callable[[str], Any], text: str) -> Any:
    """Each new user reads the options again."""
    return convert(text)


def carry_payloads_of(most: int) -> None:
    """Let `--payload-bytes` be as large as this; users that carry less say so (`payload_bytes`)."""
    OPTIONS["payload_bytes"]["type"] = whole(0, most)


def payload_bytes(parsed_options: Any, most: int = MAX_PAYLOAD_BYTES, why: str = "") -> int:
    """`--payload-bytes` for users whose messages carry `most`. Raises OptionMistake, with `why` it is no more."""
    size_bytes: int = value(parsed_options, "payload_bytes")
    if size_bytes > most:
        raise OptionMistake(f"--payload-bytes: {size_bytes} is more than {most}{why}")
    return size_bytes


@add_own_options
def _register(parser: Any, **_: Any) -> None:
    # Straight to the parser: Locust's web form does not show the options of an argument group.
    for name, settings in offered.items():
        kind = {} if settings.get("type") is None else {"metavar": "N" if isinstance(settings["default"], int) else "S"}
        parser.add_argument(
            f"--{name.replace('_', '-')}",
            env_var=f"SWARMPROOF_{name.upper()}",
            **kind,
            **(settings | {"help": f"{settings['help']} (default: {settings['default']})"}),
        )


update_clock_at_init()

"""The options of the Prometheus metrics. A process that serves none does not import the rest."""

import argparse
from typing import Any

from locust.env import Environment

from swarmproof.load.options.own import own_option
from swarmproof.records.durations import parse_duration_s
from swarmproof.records.scrapers import WAIT_S


def add_options(parser: Any) -> None:
    """Add the options, which a master or local runner uses."""
    group = parser.add_argument_group(
        "swarmproof metrics", "Prometheus metrics for the whole run, served by the master"
    )
    group.add_argument(
        "--metrics-port",
        default="",
        metavar="PORT",
        help="serve /metrics on this port, also when headless (0 picks a port and logs it); the web UI always"
        " serves it",
        env_var="SWARMPROOF_METRICS_PORT",
    )
    group.add_argument(
        "--metrics-host",
        default="127.0.0.1",
        metavar="HOST",
        help="address to serve /metrics on (default: 127.0.0.1)",
        env_var="SWARMPROOF_METRICS_HOST",
    )
    group.add_argument(
        "--metrics-wait",
        type=_seconds,
        default=WAIT_S,
        metavar="TIME",
        help=f"at the end, keep that port open at most this long for a scraper that is due (default: {WAIT_S:g}s)",
        env_var="SWARMPROOF_METRICS_WAIT",
    )


def _seconds(text: str) -> float:
    try:
        return parse_duration_s(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def metrics_port(environment: Environment) -> str:
    """Return `--metrics-port` as it was typed, or ""."""
    options = environment.parsed_options
    return str(own_option(options, "metrics_port") or "") if options is not None else ""


def are_metrics_wanted(environment: Environment) -> bool:
    return environment.web_ui is not None or bool(metrics_port(environment))

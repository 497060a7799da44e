"""Reads the options of the Prometheus metrics. A process that serves none does not import the rest."""

from locust.env import Environment

from swarmproof.load.options.own import own_option


def metrics_port(environment: Environment) -> str:
    """Return `--metrics-port` as it was typed, or ""."""
    options = environment.parsed_options
    return str(own_option(options, "metrics_port") or "") if options is not None else ""


def are_metrics_wanted(environment: Environment) -> bool:
    return environment.web_ui is not None or bool(metrics_port(environment))

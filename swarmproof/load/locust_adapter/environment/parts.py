"""The parts of an environment that Locust declares optional, for code that cannot run without them.

A program that uses Locust as a library may lack each. Code that supports this tests the attribute instead.
"""

from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from argparse import Namespace

    from flask import Flask
    from locust import User
    from locust.env import Environment
    from locust.runners import Runner
    from locust.web import WebUI


def runner_of(environment: Environment) -> Runner:
    if environment.runner is None:
        raise RuntimeError("Locust's environment has no runner")
    return environment.runner


def options_of(environment: Environment) -> Namespace:
    options: Namespace | None = environment.parsed_options
    if options is None:
        raise RuntimeError("Locust's environment has no parsed options")
    return options


def web_ui_of(environment: Environment) -> WebUI:
    if environment.web_ui is None:
        raise RuntimeError("Locust's environment has no web UI")
    return environment.web_ui


def app_of(web_ui: WebUI) -> Flask:
    if web_ui.app is None:
        raise RuntimeError("Locust's web UI has no application")
    return web_ui.app


def available_classes(environment: Environment) -> dict[str, type[User]]:
    """Return all user classes of the locustfiles by name, whether chosen or not. Locust annotates them as instances."""
    return cast("dict[str, type[User]]", environment.available_user_classes or {})

"""The guard before Locust's web UI: `origins` and `login` decide who may send a request, and `forms` what it may set.

It works without the extension. `origins` wraps the whole web application, so it also covers the routes of a
locustfile or a later Locust.
"""

import functools
from typing import Any

from locust import events
from locust.env import Environment

from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.web.application import wrap_application
from swarmproof.load.locust_adapter.web.host_check import remove_host_check, remove_host_option
from swarmproof.load.options.own import has_own_options
from swarmproof.load.web_guard import forms, login, origins


@functools.cache
def guard_web_ui() -> None:
    """Call it before Locust parses its options. Locust starts its web server only after `init`."""
    remove_host_option()
    prepend_listener(events.init, _on_init)


def _on_init(environment: Environment, **_: Any) -> None:
    # A program that uses Locust as a library without our options could allow no names, and keeps Locust's UI as it is.
    if (web_ui := environment.web_ui) and has_own_options(environment.parsed_options):
        # Around the whole application, so that it covers static files, errors and routes that are added later.
        wrap_application(web_ui.app, lambda application: origins.guarded(application, environment.parsed_options))
        origins.allow(environment.parsed_options, remove_host_check(web_ui))
        forms.restrict(web_ui)
        if web_ui.web_login:
            login.install(web_ui)  # last, so that its hook is the first

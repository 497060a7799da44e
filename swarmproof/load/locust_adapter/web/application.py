"""Wraps Locust's web UI: its start, its Flask application and its routes."""

from collections.abc import Callable
from typing import Any

from swarmproof.load.locust_adapter.patches import Function, replace, replace_item


def before_start(web_ui: Any, prepare: Callable[[], None]) -> None:
    """Call `prepare` before the web server starts. Locust's command starts it after `init`, in the main greenlet."""
    start = web_ui.start

    def prepare_and_start() -> None:
        prepare()
        start()

    replace(web_ui, "start", prepare_and_start)


def wrap_application(app: Any, make: Callable[[Function], Function]) -> None:
    """Pass every request through the WSGI application `make(original)`."""
    replace(app, "wsgi_app", make(app.wsgi_app))


def wrap_view(app: Any, endpoint: str, make: Callable[[Function], Function]) -> None:
    """Replace the function of a route with `make(original)`."""
    replace_item(app.view_functions, endpoint, make)

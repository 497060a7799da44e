"""Makes one click of a double click whose requests both arrive: the second gets the reply of the first.

page.clicks.js usually drops the second click, but not a key that is pressed twice, or a click in a custom UI.
A script's requests are all carried out, and so is the repeat of a request that was refused.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final

from flask import Response, g, request
from gevent.event import Event
from locust.web import WebUI

from swarmproof.load.locust_adapter.environment.parts import app_of
from swarmproof.load.web_guard.login import is_let_in
from swarmproof.web.live_run import LiveRun

#: A double click takes 0.5 s at most by default, and 0.9 s at the slowest setting of Windows. The time counts from
#: the first reply, because a busy process may not read the second request before that.
WITHIN_S: Final = 1.0
#: A script's own guard may run after this one, so only the same sender gets a reply again.
_OF_SENDER: Final = ("Authorization", "Cookie", "X-Swarmproof")


def _is_active(live: LiveRun) -> bool:
    return live.is_starting or live.is_loading


#: By endpoint: whether what the first request did still holds. A test may end, or begin, within that second.
_STILL_HOLDS: Final[dict[str | None, Callable[[LiveRun], bool]]] = {
    "locust.swarm": _is_active,
    "locust.stop": lambda live: not _is_active(live),
    "swarmproof.act": lambda _: True,
}


@dataclass
class _Click:
    """One request. It has no `reply` while it is being handled, or if it did not succeed."""

    contents: object
    is_over: Event = field(default_factory=Event)
    #: The body, the status and the content type.
    reply: tuple[bytes, int, str | None] | None = None
    replied_at: float = 0.0


class DoubleClicks:
    """Hooks that compare each request of a button with the previous POST to any of the buttons' endpoints."""

    def __init__(self, live: LiveRun) -> None:
        self._live = live
        self._last: _Click | None = None

    def install(self, web_ui: WebUI) -> None:
        app = app_of(web_ui)
        app.before_request(lambda: self._before() if request.endpoint in _STILL_HOLDS and is_let_in(web_ui) else None)
        app.after_request(self._keep_reply)
        app.teardown_request(self._end)

    def _before(self) -> Response | None:
        if request.method != "POST":
            return None
        if "Origin" not in request.headers:  # a browser sends it with every POST
            self._last = None
            return None
        first, contents = self._last, _contents()
        if first is not None and first.contents == contents:
            is_waiting = not first.is_over.is_set()
            first.is_over.wait()
            is_recent = time.monotonic() - first.replied_at < WITHIN_S
            if first.reply and (is_waiting or (is_recent and _STILL_HOLDS[request.endpoint](self._live))):
                body, status, content_type = first.reply
                return Response(body, status, content_type=content_type)
        g.swarmproof_click = self._last = _Click(contents)
        return None

    @staticmethod
    def _keep_reply(response: Response) -> Response:
        if (click := g.get("swarmproof_click")) and _is_success(response):
            click.reply = response.get_data(), response.status_code, response.content_type
            click.replied_at = time.monotonic()
        return response

    @staticmethod
    def _end(_: BaseException | None) -> None:
        if click := g.pop("swarmproof_click", None):
            click.is_over.set()


def _is_success(response: Response) -> bool:
    """Locust's endpoints refuse with status 200 and `"success": false`."""
    reply = response.get_json(silent=True)
    return response.status_code == HTTPStatus.OK and not (isinstance(reply, dict) and reply.get("success") is False)


def _contents() -> object:
    """The guard has already read the form of a start, and has moved the script's options out of it."""
    form, sender = list(request.form.items(multi=True)), [request.headers.get(name) for name in _OF_SENDER]
    return request.endpoint, form, g.get("script_fields"), request.get_data(), sender

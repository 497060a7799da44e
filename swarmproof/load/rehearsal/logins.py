"""Distinguishes the redirect that follows a login from one that turns a request away.

Both have the same status, and both may set a cookie. A redirect without evidence of a login is therefore reported.
"""

import re
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

from swarmproof.load.locust_adapter.http_clients.responses import received_body

_PASSWORD_FIELD: Final = re.compile(rb"""(?i)<input\b[^<>]*\stype\s*=\s*["']?password\b""")
#: After these, a client fetches the result. After a 307 or 308, the request has yet to be processed (RFC 9110, 15.4).
_PROCESSED: Final = (302, 303)


class Logins:
    """Follows the HTTP requests of one user."""

    def __init__(self) -> None:
        #: The paths and queries to which it has posted, or which asked for a password.
        self._forms: set[tuple[str, str]] = set()
        self._was_asked_for_password = False

    def note(self, method: str, url: str, response: Any, *, is_starting: bool) -> bool:
        """Return whether this request was a login that led on to another page."""
        try:
            hops = [*response.history, response]
            body = response.received_body() if hasattr(response, "received_body") else received_body(response)
            locations = [urlsplit(location) for hop in hops if (location := hop.headers.get("location"))]
            sets_cookie = bool(hops[0].headers.get("set-cookie"))
            asked = urlsplit(url)
        except AttributeError, TypeError, ValueError:  # no reply came, or the client is the script's
            return False
        asks_for_password = bool(_PASSWORD_FIELD.search(body))
        answers_form = self._was_asked_for_password and bool(response.history)
        self._was_asked_for_password = asks_for_password and method == "GET" and not locations
        if method == "POST" or self._was_asked_for_password:
            self._forms.add((asked.path, asked.query))
        if method != "POST" or not locations or hops[0].status_code not in _PROCESSED or asks_for_password:
            return False
        values = (value.partition("?")[0] for location in locations for _, value in parse_qsl(location.query))
        if any(value.endswith(asked.path) for value in values):  # the server will send the user back afterwards
            return False
        is_back_at_form = (locations[-1].path, locations[-1].query) in self._forms
        return answers_form or (is_starting and sets_cookie and not is_back_at_form)

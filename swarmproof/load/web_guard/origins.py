"""Keeps the pages of other sites away from the web UI and the metrics ports.

A page can make its visitor's browser send requests to any address. The browser names that page in `Origin`, `Referer`
or `Sec-Fetch-Site`. A page can also point its own DNS name at this machine (DNS rebinding) and so become the same
origin; only `Host` shows that. Programs send none of the first three headers.
"""

import ipaddress
import json
import logging
import re
import socket
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple
from urllib.parse import urlsplit

from markupsafe import escape
from werkzeug.wrappers import Request, Response

from swarmproof.load.locust_adapter.web.host_check import OPTION
from swarmproof.load.options.name_lists import split_names
from swarmproof.load.options.own import own_name, own_option

logger = logging.getLogger(__name__)

#: As in Locust, it allows every name in `Host`. Pages of other origins are still refused.
_ANY_NAME: Final = "*"

Application = Callable[[dict[str, Any], Any], Iterable[bytes]]

#: A browser sends `Origin` with every other method, and no page can prevent that.
_READING_METHODS: Final = frozenset({"GET", "HEAD"})
#: Below the base path: the pages that a link on another site may open. Opening them changes nothing.
_ENTRY_PAGES: Final = frozenset({"", "/login", "/swarmproof"})
#: Nobody can register these in the public DNS. Containers and Kubernetes use them, and names without a dot.
_PRIVATE_SUFFIXES: Final = (".internal", ".local", ".svc")
#: Against framing, with which a page could trick its visitor into clicking our buttons, and against embedding.
_HEADERS: Final = (("X-Frame-Options", "SAMEORIGIN"), ("Cross-Origin-Resource-Policy", "same-origin"))
#: The sender chooses the text of its headers, and can repeat a request without end.
_MAX_QUOTED_CHARS: Final = 100
_MAX_WARNINGS: Final = 10
_HOST_NAME: Final = re.compile(r"[a-z0-9][a-z0-9_.-]{0,252}")


class _Address(NamedTuple):
    """`port` is None for the default port: behind a proxy that ends TLS, the scheme is unknown."""

    name: str
    port: int | None

    @classmethod
    def parse(cls, text: str) -> _Address:
        """From a URL or `name[:port]`. The name is "" if the text is malformed."""
        try:
            parts = urlsplit(text if "://" in text else f"//{text}")
            port = None if parts.port in (80, 443) else parts.port
        except ValueError:
            return cls("", None)
        return cls("" if "@" in parts.netloc else (parts.hostname or "").rstrip("."), port)


def allow(options: Any, names: list[str]) -> None:
    """Add those of these host names to the option that the guard would refuse."""
    if unknown := [name for name in names if not _is_known(name, options)]:
        setattr(options, own_name(options, "web_allowed_hosts"), list(dict.fromkeys([*_names(options), *unknown])))


def problem(request: Request, options: Any) -> str:
    """Why the web UI refuses this request, as a sentence; "" if it does not."""
    return _host_problem(request, options) or _origin_problem(request, options)


def metrics_problem(request: Request, options: Any) -> str:
    """The same for a port that only serves metrics. A scraper on another machine may use any name for it."""
    peer = _ip_address(request.remote_addr or "")
    is_remote_scraper = peer is not None and not peer.is_loopback and not _may_be_browser(request)
    return "" if is_remote_scraper else problem(request, options)


def guarded(application: Application, options: Any, check: Callable[[Request, Any], str] = problem) -> Application:
    """Wrap a WSGI application so that it gets only the requests in which `check` finds no problem."""
    warned: set[str] = set()

    def guard(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        def start(status: str, headers: list[tuple[str, str]], *error: Any) -> Any:
            # Locust allows every origin to read its responses.
            kept = [header for header in headers if not header[0].lower().startswith("access-control-")]
            return start_response(status, [*kept, *_HEADERS], *error)

        request = Request(environ, populate_request=False, shallow=True)
        if not (sentence := check(request, options)):
            return application(environ, start)
        if sentence not in warned and len(warned) < _MAX_WARNINGS:  # a page whose script was refused is just blank
            warned.add(sentence)
            logger.warning("refused a web request: %s", sentence)
        return _refusal(request, sentence, can_continue=not _host_problem(request, options))(environ, start)

    return guard


def _host_problem(request: Request, options: Any) -> str:
    name = _Address.parse(request.headers.get("Host", "")).name
    if _is_known(name, options):
        return ""
    if request.method in _READING_METHODS:
        # A rebound page can read without any header that marks a browser, but it needs a public name.
        is_private = "." not in name or name.endswith(_PRIVATE_SUFFIXES)
        if is_private and not _may_be_browser(request):
            return ""
    elif not _names_a_page(request):
        return ""
    # The sender chooses the name, and the reader may paste the option into a shell.
    argument = name if _HOST_NAME.fullmatch(name) else "NAME"
    return (
        f"the host name {name[:_MAX_QUOTED_CHARS]!r} is not allowed; use localhost or an IP address, or if the name "
        f"is yours, start the load generator with {OPTION} {argument}"
    )


def _origin_problem(request: Request, options: Any) -> str:
    site = request.headers.get("Sec-Fetch-Site")
    source = request.headers.get("Origin", request.headers.get("Referer"))
    host = request.headers.get("Host", "")
    page = _Address.parse(source or "")
    if site != "same-origin" and "Sec-Purpose" in request.headers:  # another site's prefetch looks like a typed address
        is_ours = False
    elif site == "same-origin":  # the browser's own comparison, which holds even if a proxy has changed Host
        is_ours = source in (None, "null") or _is_known(page.name, options)
    elif site in (None, "none"):  # typed, a program, or plain HTTP to another machine, where browsers omit the header
        is_ours = source is None or (bool(page.name) and page in (_Address.parse(host), *_allowed(options)))
    else:
        is_ours = False
    base = (getattr(options, "web_base_path", "") or "").rstrip("/")
    if is_ours or (_is_navigation(request) and request.path.rstrip("/") in {base + path for path in _ENTRY_PAGES}):
        return ""
    sender = f"{page.name}:{page.port}" if page.port else page.name
    return (
        f"the request came from a page of {repr(sender[:_MAX_QUOTED_CHARS]) if sender else 'another site'}, and this "
        f"UI is at {host[:_MAX_QUOTED_CHARS]!r}; if that is your proxy, add its name and port to {OPTION}"
    )


def is_from_page(request: Request) -> bool:
    """Whether a page in a browser sent the request. Some scripts send one of the two signs."""
    return _names_a_page(request) and _has_browser_agent(request)


def _has_browser_agent(request: Request) -> bool:
    return request.headers.get("User-Agent", "").startswith("Mozilla/")


def _names_a_page(request: Request) -> bool:
    return any(name in request.headers for name in ("Origin", "Referer", "Sec-Fetch-Site"))


def _may_be_browser(request: Request) -> bool:
    return _names_a_page(request) or _has_browser_agent(request)


def _is_navigation(request: Request) -> bool:
    """Whether it may be a link that was followed. Without `Sec-Fetch-Dest`, an image or a frame looks the same."""
    is_document = request.headers.get("Sec-Fetch-Dest", "document") == "document"
    return is_document and request.method in _READING_METHODS and "Origin" not in request.headers


def _is_known(name: str, options: Any) -> bool:
    """Whether no other site can have this name: an IP address, a name of this machine, or an allowed one."""
    machine = socket.gethostname().lower()
    names = {"localhost", machine, machine.split(".")[0], _Address.parse(getattr(options, "web_host", "") or "").name}
    names |= {address.name for address in _allowed(options)}
    is_listed = bool(name) and (name in names or _ANY_NAME in _names(options))  # in --web-host, it means all interfaces
    return is_listed or name.endswith(".localhost") or _ip_address(name) is not None


def _allowed(options: Any) -> list[_Address]:
    return [_Address.parse(name) for name in _names(options)]


def _names(options: Any) -> list[str]:
    names = own_option(options, "web_allowed_hosts") or ""  # a script may have assigned text
    return split_names(names) if isinstance(names, str) else list(names)


def _ip_address(name: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        address = ipaddress.ip_address(name)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def _refusal(request: Request, sentence: str, *, can_continue: bool) -> Response:
    headers = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"}
    if _is_navigation(request) and "text/html" in request.headers.get("Accept", ""):
        # The link repeats the request from our origin: for a link to a report, or the return from a login provider.
        text = f'Another site sent you to {escape(request.path)}. <a href="">Continue</a> only if you expected that.'
        page = f"<!doctype html><title>Refused</title><p>{text if can_continue else escape(sentence)}</p>"
        return Response(page, 403, headers, "text/html")
    # Locust's clients read `message`, and the live page `error`.
    body = json.dumps({"success": False, "message": sentence, "error": sentence})
    return Response(body, 403, headers, "application/json")

"""Protects the web UI from DNS rebinding, where `Origin` equals `Host` although the page is another site's.

State-changing requests must use a name of this machine, an allowed name, or an IP address, which cannot be rebound.
"""

import ipaddress
import socket
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

from swarmproof.own_options import own_option

if TYPE_CHECKING:  # a headless run needs the option, and no web server
    from flask import Request

OPTION: Final = "--web-allowed-hosts"

_HARMLESS: Final = frozenset({"GET", "HEAD", "OPTIONS"})


def add_options(parser: Any) -> None:
    parser.add_argument(
        OPTION,
        default="",
        metavar="NAMES",
        help="additional host names for the web UI, separated by commas, such as that of a reverse proxy",
        env_var="SWARMPROOF_WEB_ALLOWED_HOSTS",
        include_in_web_ui=False,
    )


def problem(request: "Request", options: Any) -> str:
    """Why a request that changes something is not taken, as a sentence; "" when it is.

    A browser sends `Origin` with each of them, and no page can keep it from that. Who sends none is a program.
    """
    if request.method in _HARMLESS or "Origin" not in request.headers:
        return ""
    name = _name_in(request.headers.get("Host", ""))
    if _is_address(name) or name in _names(options):
        return ""
    return (
        f"the web UI was opened as {name[:100]!r}, which is not a name of this machine; open it as localhost or by its "
        f"address, or allow the name with {OPTION}"
    )


def _name_in(host: str) -> str:
    """Of `Host`, without the port."""
    try:
        return (urlsplit(f"//{host}").hostname or "").rstrip(".")
    except ValueError:
        return ""


def _is_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


def _names(options: Any) -> set[str]:
    own = socket.gethostname()
    given = (getattr(options, "web_host", ""), *(own_option(options, "web_allowed_hosts") or "").split(","))
    names = {str(name or "").strip().rstrip(".").lower() for name in ("localhost", own, own.split(".")[0], *given)}
    return names - {""}

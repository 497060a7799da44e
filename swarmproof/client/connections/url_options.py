"""What the query of a TCP or WebSocket URL means to the client: TLS settings, and secrets to hide."""

from urllib.parse import parse_qsl

from swarmproof.core.redaction.messages import secrets_in_login
from swarmproof.core.redaction.patterns import find_url_tokens
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.protocols.host import BadHost
from swarmproof.protocols.host_forms import split_tls_query
from swarmproof.targets.stores.address import parse_parameters
from swarmproof.targets.stores.tls import Tls, split_tls


def take_tls(url: str, *, is_secure: bool, ca_file: str = "") -> tuple[str, Tls | None]:
    """Return a URL or path without its TLS parameters, and their settings if it has any. Raises BadHost."""
    # tls:// has only a query, none of which is for the server.
    rest, query = ("", url[1:]) if url.startswith("?") else split_tls_query(url)
    if not query:
        return rest, None
    if not is_secure:
        raise BadHost("the host has TLS parameters, so it must start with wss://")
    try:
        tls, unknown = split_tls(parse_parameters(f"?{query}"), by_scheme=True, ca=ca_file)
    except ValueError as error:
        raise BadHost(f"in the host, {error}") from None
    if unknown:
        known = ", ".join(f"tls_{setting}" for setting in Tls._fields)
        raise BadHost(f"the host has the parameter {next(iter(unknown))!r}, which is none of {known}")
    return rest, tls


def hide_secrets_of(url: str) -> None:
    """Hide the tokens of a URL that the script has made, in all output."""
    url = split_tls_query(url)[0]  # their files are no secrets, and the password never leaves this process
    for start, end in find_url_tokens(url):
        remember_login(url[start:end])
    query = url.partition("?")[2]
    for name, value in {*parse_qsl(query), *parse_qsl(query.replace("+", "%2B"))}:
        for secret in secrets_in_login(value, name):
            remember_login(secret)

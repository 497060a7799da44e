"""Where a store is and who asks: what stands behind `--host` for users of stores.

    redis://127.0.0.1                                      a store that is built in may leave out its port
    postgres://app:secret@n1:5432,n2:5432,n3:5432/orders   every node, a login, a database
    rediss://n1/0?tls_ca=ca.pem&client_name=test           TLS, and parameters for the client library
    tcp://127.0.0.1:7001,127.0.0.1:7002                    a store of one's own; its scheme can be any word

What stands for a user, a password or a database is percent-encoded where it has one of :/@,
"""

import re
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple
from urllib.parse import quote, unquote

from swarmproof.core.network.addresses import Host
from swarmproof.protocols.host import BadHost, parse_addresses
from swarmproof.targets.stores.schemes import default_port, resolve_scheme, scheme_of
from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tls import Tls, split_tls

# What a password is shown as.
HIDDEN: Final = "***"
_SCHEME: Final = re.compile(r"[a-z][a-z0-9+._-]*")
# Where a process of ours finds the password that was taken out of its host: others can see its command line.
PASSWORD_VARIABLE: Final = "SWARMPROOF_STORE_PASSWORD"
# These have logins of their own, which Locust's users read from the host.
_OF_LOCUST: Final = ("http://", "https://")
_LOGIN: Final = re.compile(r"(?<=://).*@")
#: Between the secrets of one URL, when they are passed as one value.
SECRET_SEPARATOR: Final = "\x1f"
_SECRET_PARAMETER: Final = re.compile(r"password|passwd|pwd|secret|token", re.IGNORECASE)
_ADDRESS: Final = r"(?:\[[^\]]*\]|[\w.-]+)(?::\d+)?"
_ADDRESSES_THEN_QUERY: Final = re.compile(rf"(?:^|@){_ADDRESS}(?:,{_ADDRESS})*(?=\?[\w.-]+=)")


class Login(NamedTuple):
    """How to connect. Empty text is the client library's default. `parameters`: the query, less login and TLS."""

    user: str = ""
    password: str = ""
    tls: Tls | None = None
    parameters: Mapping[str, str] = MappingProxyType({})

    def __repr__(self) -> str:  # it may end up in a log
        return f"Login({self.user!r})"

    def nodes(self, host: Host, timeout_s: float | None = None) -> list[Node]:
        """What `Store.connect` takes, for each address of the host."""
        common = (self.user, self.password, host.path[1:], self.tls, self.parameters, host.scheme)
        return [Node(number, name, port, timeout_s, *common) for number, (name, port) in enumerate(host.addresses, 1)]


class _Parts(NamedTuple):
    """A URL as it was written. `login` has its @, `path` its / and `query` its ?."""

    scheme: str
    login: str
    nodes: str
    path: str
    query: str

    def __str__(self) -> str:
        return f"{self.scheme}://{self.login}{self.nodes}{self.path}{self.query}"


def parse_store_host(text: str, hidden_password: str = "", tls_ca: str = "") -> tuple[Host, Login]:
    """The nodes, with the database as `path`, and the login. Raises BadHost with one sentence for the user.

    `hidden_password` is what *** in the place of a password stands for. The scheme is that of the store: `redis` for
    rediss://. Whether the store understands the rest is for `Store.check_url` to say.
    """
    parts = _split(_with_secrets(text.strip(), hidden_password))
    scheme, by_scheme = resolve_scheme(parts.scheme)
    is_url = "://" in text and _SCHEME.fullmatch(scheme)
    example = f"{scheme if is_url else 'tcp'}://127.0.0.1:7001,127.0.0.1:7002"
    shown = without_login(without_password(text.strip())[0]).partition("?")[0]  # a misspelt name may hide a secret
    if not is_url:
        raise BadHost(f"host {shown!r} has no URL scheme; write it like {example}")
    if any(character.isspace() or not character.isprintable() for character in text.strip()):
        raise BadHost(f"host {shown!r} contains a space or control character; write it like {example}")
    if parts.nodes.endswith(":") and parts.path.startswith("//"):
        raise BadHost(f"host {shown!r} lists URLs with different schemes or logins; write it like {example}")
    if "@" in parts.path:
        raise BadHost(f"host {shown!r} has a / before its @; write %2F for it in a password")
    if "#" in parts.nodes + parts.path + parts.query:
        raise BadHost(f"host {shown!r} has a #fragment, which no server ever sees; write %23 for a # in a value")
    addresses = parse_addresses(parts.nodes, shown, example, default_port(parts.scheme))
    try:
        parameters = parse_parameters(parts.query)
        for (alias, value), name in scheme_of(scheme).parameter_aliases.items():
            if parameters.get(alias) == value:
                parameters[name] = _given_once("", parameters, name, alias)
        tls, parameters = split_tls(parameters, by_scheme=by_scheme, ca=tls_ca)
        user, _, password = parts.login[:-1].partition(":")
        user = _given_once(unquote(user), parameters, "user", "username")
        password = _given_once(unquote(password), parameters, "password", "passwd")
    except ValueError as error:
        raise BadHost(f"host {shown!r}: {error}") from None
    path = unquote(parts.path) if parts.path != "/" else ""
    return Host(scheme, addresses, path), Login(user, password, tls, parameters)


def _split(text: str) -> _Parts:
    """A password may have a bare @, ? or #, and a query a bare @ or /."""
    scheme, _, rest = text.partition("://")
    authority = rest.partition("/")[0]
    before_query = _ADDRESSES_THEN_QUERY.search(authority)
    login = authority[: authority.rfind("@", 0, before_query.end() if before_query else None) + 1]
    place, mark, query = rest[len(login) :].partition("?")
    # NATS and etcd clients take a list of whole URLs.
    place = re.sub(rf"/?,{re.escape(f'{scheme}://{login}')}(?![^/,]*@)", ",", place)
    nodes, slash, path = place.partition("/")
    return _Parts(scheme, login, nodes, slash + path, mark + query)


def parse_parameters(query: str) -> dict[str, str]:
    """A + stays a +, as in libpq: it is more often part of a password than a space."""
    found = {}
    for field in filter(None, query[1:].split("&")):
        name, equals, value = map(unquote, field.partition("="))
        if not name or not equals:
            raise ValueError("each parameter must be written as name=value; write %26 for an & in a value")
        if name in found:
            raise ValueError(f"the parameter {name} is given twice")
        found[name] = value
    return found


def _given_once(value: str, parameters: dict[str, str], *names: str) -> str:
    """`value`, or that of one of these parameters, which are removed."""
    values = {value, *(parameters.pop(name, "") for name in names)} - {""}
    if len(values) > 1:
        raise ValueError(f"the {names[0]} is given twice, with different values")
    return values.pop() if values else ""


def _replace_secrets(text: str, replace: Callable[[str], str]) -> str:
    """Applies `replace` to the password or token and to each secret parameter, as they are written."""
    if "://" not in text:
        return text
    parts = _split(text)
    user, colon, password = parts.login[:-1].partition(":")
    if password:
        parts = parts._replace(login=f"{user}:{replace(password)}@")
    elif user and scheme_of(parts.scheme).token_login:
        parts = parts._replace(login=f"{replace(user)}{colon}@")
    fields = [
        f"{name}{equals}{replace(value) if value and _SECRET_PARAMETER.search(unquote(name)) else value}"
        for name, equals, value in (field.partition("=") for field in parts.query.split("&"))
    ]
    return str(parts._replace(query="&".join(fields)))


def _with_secrets(text: str, hidden: str) -> str:
    secrets = iter(hidden.split(SECRET_SEPARATOR))

    def restore(written: str) -> str:
        secret = next(secrets, "")
        return quote(secret, safe="") if written == HIDDEN else written

    return _replace_secrets(text, restore)


def without_login(text: str) -> str:
    """A host for an error message: nothing of what stands before the last @."""
    return _LOGIN.sub(f"{HIDDEN}@", text)


def without_password(text: str) -> tuple[str, str]:
    """The host with its secrets hidden, and those secrets as `parse_store_host` takes them; "" when there are none."""
    secrets = []

    def hide(written: str) -> str:
        secrets.append(written)
        return HIDDEN

    hidden = _replace_secrets(text, hide)
    if not secrets or HIDDEN in secrets or text.startswith(_OF_LOCUST):
        return text, ""
    return hidden, SECRET_SEPARATOR.join(map(unquote, secrets))

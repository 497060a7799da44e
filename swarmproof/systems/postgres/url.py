"""The arguments of libpq for one node of a PostgreSQL URL. libpq's own parser decides which parameters exist."""

import ssl
from typing import Any, Final

from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tls import Tls
from swarmproof.targets.stores.url_check import refuse_unknown

# The least that PostgreSQL's own library takes.
LEAST_CONNECT_TIMEOUT_S: Final = 2
_IN_THE_URL: Final = "list the nodes before the /, as in postgres://n1:5432,n2:5432/orders"
_REFUSED: Final = {
    **dict.fromkeys(("host", "hostaddr", "port"), _IN_THE_URL),
    **dict.fromkeys(("schema", "currentSchema", "search_path"), "write options=-csearch_path%3DNAME"),
    "replication": "remove it",
}
_ENCRYPTED: Final = ("require", "verify-ca", "verify-full")
_CHOICES: Final = {
    "sslmode": ("disable", "allow", "prefer", *_ENCRYPTED),
    "target_session_attrs": ("any", "read-write", "primary", "prefer-standby"),
}


def check_parameters(node: Node) -> None:
    """Raises ValueError, which names the parameter."""
    from psycopg.pq import Conninfo

    for name, value in node.parameters.items():
        if name in _REFUSED:
            raise ValueError(f"the parameter {name!r} is not supported; {_REFUSED[name]}")
        if value not in _CHOICES.get(name, (value,)):
            raise ValueError(f"the parameter {name} must be one of {', '.join(_CHOICES[name])}")
    refuse_unknown(node.parameters, [option.keyword.decode() for option in Conninfo.parse(b"")])
    connect_arguments(node)


def connect_arguments(node: Node) -> dict[str, Any]:
    """Raises ValueError for settings that contradict each other."""
    given = dict(node.parameters)
    implied = {"dbname": node.database, "user": node.user, "password": node.password}
    if node.tls is not None:
        implied |= _tls_arguments(node.tls, given)
    for name, value in implied.items():
        if value and given.setdefault(name, value) != value:
            raise ValueError(f"the parameter {name} contradicts another part of the URL, or --tls-ca")
    defaults: dict[str, Any] = {} if "service" in given else {"user": "postgres", "dbname": "postgres"}
    if node.timeout_s is not None:
        defaults["connect_timeout"] = max(int(node.timeout_s), LEAST_CONNECT_TIMEOUT_S)
    # Each connection is to one node, and the caller chooses nodes by their role.
    # An empty `hostaddr` keeps PGHOSTADDR and service files from replacing the host.
    place = {"host": node.host, "hostaddr": "", "port": node.port, "target_session_attrs": "any"}
    return {"application_name": "swarmproof", **defaults, **given, **place}


def _tls_arguments(tls: Tls, given: dict[str, str]) -> dict[str, str]:
    mode = "require" if not tls.verify else "verify-full" if tls.check_hostname else "verify-ca"
    arguments = {"sslmode": mode, "sslcert": tls.cert, "sslkey": tls.key or tls.cert, "sslpassword": tls.key_password}
    if tls.verify:
        # The OpenSSL in psycopg's wheel may not know where this system keeps its authorities.
        system = ssl.get_default_verify_paths().cafile or "system"
        arguments["sslrootcert"] = tls.ca or given.get("sslrootcert") or system
        if given.get("sslmode") in _ENCRYPTED:  # with a root certificate, all of them verify
            del arguments["sslmode"]
    return arguments

"""Connects to one node of a MySQL URL. PyMySQL has no URL parser: parameters are its arguments, as in SQLAlchemy."""

from collections.abc import Callable
from typing import Any, Final

from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tls import Tls, parse_switch

CONNECT_WITHIN_S: Final = 10.0
_YEAR_S: Final = 365 * 24 * 3600
_MODE_NAMES: Final = ("ssl-mode", "ssl_mode", "sslmode", "sslMode")
_MODES: Final = ("DISABLED", "PREFERRED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY")
_UNVERIFIED: Final = Tls(verify=False, check_hostname=False)


def _seconds(text: str) -> float:
    if not 0 < float(text) <= _YEAR_S:
        raise ValueError
    return float(text)


def _charset(text: str) -> str:
    from pymysql.charset import charset_by_name

    if charset_by_name(text) is None:
        raise ValueError
    return text


_ARGUMENTS: Final[dict[str, Callable[[str], Any]]] = {
    **dict.fromkeys(("connect_timeout", "read_timeout", "write_timeout"), _seconds),
    **dict.fromkeys(("collation", "sql_mode", "init_command", "program_name", "bind_address"), str),
    "charset": _charset,
    "max_allowed_packet": int,
}
PARAMETERS: Final = (*_ARGUMENTS, *_MODE_NAMES, "ssl_disabled")


def unopened_connection(node: Node) -> Any:
    """Raises ValueError, which names the parameter."""
    import pymysql
    from pymysql.constants import CLIENT

    arguments: dict[str, Any] = {
        "connect_timeout": node.timeout_s or CONNECT_WITHIN_S,
        "read_timeout": node.timeout_s,
        "write_timeout": node.timeout_s,
        "charset": "utf8mb4",
    }
    for name in node.parameters.keys() & _ARGUMENTS.keys():
        try:
            arguments[name] = _ARGUMENTS[name](node.parameters[name])
        except ValueError:
            raise ValueError(f"the parameter {name} has a value that PyMySQL does not accept") from None
    mode = _mode(node)
    required = _required_tls(mode, node.tls)
    connection = pymysql.connect(
        host=node.host,
        port=node.port,
        user=node.user or "root",
        password=node.password.encode(),  # PyMySQL would use Latin-1, unlike the server's own client
        autocommit=True,
        # An UPDATE counts rows that had the value already; a write and the check of the role are one message.
        client_flag=CLIENT.FOUND_ROWS | CLIENT.MULTI_STATEMENTS,
        ssl=required.context() if required else None,
        ssl_disabled=required is None,
        defer_connect=True,
        **arguments,
    )
    if required is None and mode != "DISABLED":
        # TLS if the server has it. PyMySQL would make a context for each connection, which takes 40 ms.
        connection.ssl, connection.ctx = True, _UNVERIFIED.context()
    return connection


def _mode(node: Node) -> str:
    modes = {node.parameters[name].upper().replace("-", "_") for name in _MODE_NAMES if name in node.parameters}
    if parse_switch("ssl_disabled", node.parameters.get("ssl_disabled", "false")):
        modes.add("DISABLED")
    if len(modes) > 1 or not modes <= set(_MODES):
        raise ValueError(f"the parameter ssl-mode must be exactly one of {', '.join(_MODES)}")
    return modes.pop() if modes else ""


def _required_tls(mode: str, tls: Tls | None) -> Tls | None:
    if not mode:
        return tls
    is_optional = mode in ("DISABLED", "PREFERRED")
    if tls is not None and (is_optional or (mode != "REQUIRED" and not tls.verify)):
        raise ValueError("the parameter ssl-mode or ssl_disabled contradicts the other TLS settings")
    if is_optional:
        return None
    if mode == "REQUIRED":  # other settings may ask for more
        return tls or _UNVERIFIED
    return (tls or Tls())._replace(check_hostname=mode == "VERIFY_IDENTITY")

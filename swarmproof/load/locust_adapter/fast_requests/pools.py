"""Lends the connection that urllib3 would use next."""

import queue
import select
from contextlib import suppress
from http.client import HTTPResponse
from typing import Any, Final

import gevent.monkey
import gevent.socket
import gevent.ssl
from urllib3 import HTTPConnectionPool, HTTPSConnectionPool
from urllib3.connection import HTTPConnection, HTTPSConnection

from swarmproof.core.portable import system
from swarmproof.load.tracking.call_log import LISTENERS, log_for

#: Set on a pool manager: the keys of its pools, each with the manager's settings at that time. A reference to a pool
#: would keep its connections open after the manager has dropped it.
_KEYS: Final = "_swarmproof_pool_keys"
#: gevent's would take a turn of the event loop.
_poll: Final = gevent.monkey.get_original("select", "poll") if system.IS_UNIX else None
_select: Final = gevent.monkey.get_original("select", "select")


def find_pool(adapter: Any, request: Any, origin: str, verify: Any, cert: Any) -> Any:
    """Return the pool that the adapter would choose, or None."""
    manager = adapter.poolmanager
    pools, keys = manager.pools._container, vars(manager).setdefault(_KEYS, {})
    route = origin, type(adapter), type(verify), verify, cert
    try:
        key, settings = keys.get(route, (None, None))
        if (pool := pools.get(key)) and settings == manager.connection_pool_kw:
            pools.move_to_end(key)  # the manager drops the least recently used
            return pool
        pool = adapter.get_connection_with_tls_context(request, verify, cert=cert)
    except OSError, TypeError, ValueError:  # requests reports what is wrong with the arguments
        return None
    if type(pool) not in (HTTPConnectionPool, HTTPSConnectionPool):
        return None
    if len(keys) > manager.pools._maxsize:
        keys.clear()
    keys[route] = next((key for key in pools if pools[key] is pool), None), dict(manager.connection_pool_kw)
    return pool


def take_connection(pool: Any) -> Any:
    """Remove the next connection from the pool and return it, or return None unless it is ready for a request."""
    try:
        connection = pool.pool.get(False)
    except AttributeError, queue.Empty:  # the pool is closed, or all its connections are in use
        return None
    if _is_default(connection) and _is_idle(connection):
        return connection
    pool._put_conn(connection)
    return None


def take_unopened(pool: Any, adapter: Any, request: Any, settings: dict[str, Any]) -> Any:
    """Take the next place of the pool if it has no socket, and return a connection to open. Otherwise return None."""
    if LISTENERS and log_for(request.method):  # the libraries' observers record a write that could not connect
        return None
    try:
        adapter.cert_verify(pool, request.url, settings["verify"], settings["cert"])
        connection = pool.pool.get(False)
    except Exception:  # the libraries will meet it again
        return None
    with suppress(Exception):
        connection = connection or pool._new_conn()
    if _is_default(connection) and connection.sock is None and connection.auto_open:
        return connection
    pool._put_conn(connection)
    return None


def _is_default(connection: Any) -> bool:
    """Scripts change these attributes of http.client's class."""
    if type(connection) not in (HTTPConnection, HTTPSConnection):
        return False
    return not connection.debuglevel and connection._http_vsn == 11 and connection.response_class is HTTPResponse


def _is_idle(connection: Any) -> bool:
    """A socket is readable if the server has closed it."""
    sock, unread = connection.sock, connection._HTTPConnection__response
    if type(sock) is not gevent.socket.socket and (type(sock) is not gevent.ssl.SSLSocket or sock.pending()):
        return False
    if (unread is not None and not unread.isclosed()) or (descriptor := sock.fileno()) < 0:
        return False
    if _poll is None:  # only Unix limits the descriptors of `select`
        return not _select([descriptor], (), (), 0)[0]
    poll = _poll()
    poll.register(descriptor, select.POLLIN)
    return not poll.poll(0)

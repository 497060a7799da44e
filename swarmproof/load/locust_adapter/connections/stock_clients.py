"""Corrects how Locust's HttpUser and FastHttpUser set up TLS and reuse their connections."""

import _ssl
import functools
import inspect
import os
import select
import ssl
from typing import Any, Final

import gevent.ssl
from gevent import sleep
from gevent.monkey import get_original
from geventhttpclient import connectionpool
from locust import clients
from locust.contrib.fasthttp import insecure_ssl_context_factory
from requests.utils import DEFAULT_CA_BUNDLE_PATH
from urllib3 import HTTPSConnectionPool
from urllib3.util.ssl_ import create_urllib3_context, resolve_cert_reqs

from swarmproof.load.locust_adapter.connections.tls_sockets import isolate_tls_failures
from swarmproof.load.locust_adapter.connections.trust_stores import SHARED_BUNDLES, TrustStores, share_trust_stores
from swarmproof.load.locust_adapter.patches import Function, around, wrap
from swarmproof.load.locust_adapter.runtime.optimizations import Optimization

#: A connection of urllib3 with any of these may need the bundle, although it verifies nothing.
_CUSTOM_SETTINGS: Final = ("ssl_context", "cert_file", "ca_certs", "ca_cert_dir", "ca_cert_data", "proxy")
_CONTEXT_SETTINGS: Final = (
    *("check_hostname", "hostname_checks_common_name", "verify_flags", "options"),
    *("minimum_version", "maximum_version", "post_handshake_auth", "keylog_filename"),
)
#: Contexts that are kept where stores cannot be shared. Each takes about 1 MB.
_MAX_CLIENT_CERTIFICATES: Final = 32


def _can_skip_bundles() -> bool:
    create_urllib3_context().load_verify_locations(None, os.devnull)
    parameters = list(inspect.signature(connectionpool.init_ssl_context).parameters)
    is_known = parameters == ["ssl_context_factory", "ca_certs", "check_hostname", "ssl_options"]
    return is_known and insecure_ssl_context_factory().verify_mode == ssl.CERT_NONE


_UNUSED_BUNDLES: Final = Optimization(
    "no CA bundle without verification", ("geventhttpclient", "locust", "urllib3"), _can_skip_bundles
)


@functools.cache
def wrap_connections() -> None:
    """Install the wrappers of this package."""
    isolate_tls_failures()
    stores = share_trust_stores()
    if stores is None and not _UNUSED_BUNDLES.find_obstacle():
        around(connectionpool, "init_ssl_context")(_skip_unused_bundle)
    wrap(HTTPSConnectionPool, "_new_conn", lambda original: _choosing_context(original, stores))
    if os.name == "posix":
        wrap(connectionpool.ConnectionPool, "_is_socket_alive", _polling)


def _polling(_original: Function) -> Function:
    """geventhttpclient asks `select`, which refuses descriptors from 1,024 on, and then discards the connection."""
    poll = get_original("select", "poll")

    def is_socket_alive(_pool: Any, sock: Any) -> bool:
        sleep(0)  # as in gevent's `select`; a user whose replies are always ready would otherwise never yield
        try:
            poller = poll()
            poller.register(sock.fileno(), select.POLLIN)
            return not poller.poll(0)
        except AttributeError, OSError, ValueError:  # no socket, or a closed one
            return False

    return is_socket_alive


def _skip_unused_bundle(
    original: Function, factory: Function, ca_certs: Any, check_hostname: bool = True, ssl_options: Any = None
) -> Any:
    """FastHttpUser's default context verifies nothing, and has no client certificate whose chain needs the bundle."""
    is_default = factory is insecure_ssl_context_factory and all(key == "server_hostname" for key in ssl_options or ())
    if is_default and not check_hostname and _UNUSED_BUNDLES.applies():
        return factory()
    SHARED_BUNDLES.note_if_unused()
    return original(factory, ca_certs, check_hostname, ssl_options)


def _choosing_context(original: Function, stores: TrustStores | None) -> Function:
    """This returns before the handshake: a user that waits below one of our frames does not count as blocked."""

    def new_connection(pool: Any) -> Any:
        connection = original(pool)
        settings = vars(connection)
        if pool.cert_file and settings.get("ssl_context") is clients._preloaded_ssl_context:
            # urllib3 would load the certificate into the context of all users with `verify=True`.
            connection.ssl_context = _copy_for(pool.cert_file, connection.ssl_context, stores)
        elif resolve_cert_reqs(pool.cert_reqs) == ssl.CERT_NONE and not any(map(settings.get, _CUSTOM_SETTINGS)):
            if _UNUSED_BUNDLES.applies():
                connection.ca_cert_dir = os.devnull  # without any location, urllib3 loads the system's bundle
        elif settings.get("ssl_context") is None:
            SHARED_BUNDLES.note_if_unused()
        return connection

    return new_connection


def _copy_for(cert_file: Any, common: ssl.SSLContext, stores: TrustStores | None) -> ssl.SSLContext:
    """Return a context for this client certificate that verifies as `common` does."""
    if not _is_standard(common):
        return _context_as_in_locust()
    if SHARED_BUNDLES.applies() and stores:
        context = _standard_context()
        stores.link(common, context)
    else:
        context = _context_trusting(b"".join(common.get_ca_certs(binary_form=True)), cert_file)
    for setting in _CONTEXT_SETTINGS:
        setattr(context, setting, getattr(common, setting))
    return context


@functools.lru_cache(_MAX_CLIENT_CERTIFICATES)
def _context_trusting(certificates: bytes, _cert_file: Any) -> ssl.SSLContext:
    context = _standard_context()
    context.load_verify_locations(cadata=certificates)
    return context


def _standard_context() -> ssl.SSLContext:
    """urllib3 would create one of truststore or pyOpenSSL, if a script has injected that after Locust's import."""
    context: ssl.SSLContext = gevent.ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    return context


def _is_standard(context: Any) -> bool:
    """Whether it keeps its certificates as Python does. truststore's class delegates to another context."""
    return getattr(type(context), "get_ca_certs", None) is _ssl._SSLContext.get_ca_certs


def _context_as_in_locust() -> ssl.SSLContext:
    """Another library's context cannot be copied, so repeat the steps with which Locust has made it."""
    context = create_urllib3_context()
    context.load_verify_locations(DEFAULT_CA_BUNDLE_PATH)
    return context

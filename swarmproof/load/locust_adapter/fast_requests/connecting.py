"""Has urllib3 open a connection, without a new TLS context for each one.

Locust's users already share a context with `verify=True`. Here they also do with a CA file or without verification.
That shares no session, because Python resumes one only on request.
"""

import functools
import ssl
from collections.abc import Hashable
from contextlib import suppress
from itertools import repeat
from operator import attrgetter, is_
from typing import Any, Final

import gevent.ssl
import urllib3.connection
from urllib3.util import ssl_

from swarmproof.load.locust_adapter.connections.trust_stores import file_source

#: With any of these, urllib3 has a context already, makes another kind, or changes the one that it is given.
_CUSTOM_SETTINGS: Final = attrgetter(
    *("ssl_context", "ssl_version", "ssl_minimum_version", "ssl_maximum_version"),
    *("cert_file", "key_file", "ca_cert_data", "assert_hostname", "assert_fingerprint", "proxy"),
)
#: One for each CA file. It takes about 1 MB where stores cannot be shared.
_MAX_CONTEXTS: Final = 32


def connect(connection: Any) -> None:
    """Raises what `connection.connect` raises."""
    if (context := _shared_context(connection)) is None:
        connection.connect()
        return
    locations = connection.ca_certs, connection.ca_cert_dir
    connection.ssl_context, connection.ca_certs, connection.ca_cert_dir = context, None, None
    try:
        connection.connect()
    finally:  # the file may have changed when it connects again
        connection.ssl_context, (connection.ca_certs, connection.ca_cert_dir) = None, locations


def _shared_context(connection: Any) -> ssl.SSLContext | None:
    if type(connection) is not urllib3.connection.HTTPSConnection or not _makes_standard_contexts():
        return None
    if not all(map(is_, _CUSTOM_SETTINGS(connection), repeat(None))):
        return None
    mode, path = ssl_.resolve_cert_reqs(connection.cert_reqs), connection.ca_certs
    if mode == ssl.CERT_NONE and not path:
        return _context(mode, None, None)
    if not connection.ca_cert_dir and (source := file_source(path)):
        with suppress(OSError):  # urllib3 reports an invalid file
            return _context(mode, source.path, source)
    return None


def _makes_standard_contexts() -> bool:
    """Scripts replace the function to change the settings, and pyOpenSSL and truststore replace the class."""
    create = vars(urllib3.connection)["create_urllib3_context"]
    return getattr(create, "__globals__", None) is vars(ssl_) and vars(ssl_)["SSLContext"] is gevent.ssl.SSLContext


@functools.lru_cache(_MAX_CONTEXTS)
def _context(mode: ssl.VerifyMode, path: str | None, _contents: Hashable) -> ssl.SSLContext:
    context: ssl.SSLContext = vars(urllib3.connection)["create_urllib3_context"](cert_reqs=mode)
    if path:
        context.load_verify_locations(path)
    return context

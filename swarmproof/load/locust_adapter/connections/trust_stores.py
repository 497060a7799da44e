"""Parses each bundle of trusted certificates once in a process, instead of once for each TLS context.

Locust's clients and scripts' factories load the system's bundle for each user or connection, which blocks the event
loop for tens of milliseconds. The contexts stay separate, with their settings, sessions and client certificates. Those
that have loaded the same bundles share one store. Nothing is ever loaded into a shared store: a context that loads
more gets another one.
"""

import functools
import os
import ssl
import stat
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

import gevent.ssl

from swarmproof.load.locust_adapter.connections.openssl import OpenSSL, load_openssl
from swarmproof.load.locust_adapter.patches import Function, around
from swarmproof.load.locust_adapter.runtime.optimizations import PYTHON, Optimization, Unsupported

#: How many bundles, and how many combinations of them, are kept. A system's bundle takes about 1 MB.
_MAX_CACHED: Final = 32
#: A context that loads more bundles gets a private store. Otherwise it would build a new one for each further bundle.
_MAX_COMBINED: Final = 4
#: That of the coarsest file systems. A younger file can change again without a new timestamp.
_TIMESTAMP_STEP_S: Final = 2

_DEFAULTS: Final = ssl.get_default_verify_paths()
#: Python's class, which has none of the wrappers below.
_PlainContext: Final[type[ssl.SSLContext]] = gevent.ssl.SSLContext.__mro__[1]


def _can_share() -> bool:
    if _PlainContext.__module__ != "ssl":  # its store need not be the one that verifies
        raise Unsupported("ssl.SSLContext", f"is replaced by {_PlainContext.__module__}")
    return load_openssl().has_known_layout()


SHARED_BUNDLES: Final = Optimization("shared CA bundles", (PYTHON, "gevent"), _can_share)


@dataclass(frozen=True)
class _Source:
    """What a context is asked to load. A file that has been rewritten is another source."""

    path: str | None
    #: Empty for a file that `version` identifies. Comparing is much faster than hashing.
    content: bytes | str = field(hash=False)
    version: tuple[int, ...] = ()
    #: For the system's defaults, the directories that OpenSSL searches during a handshake.
    directories: str | None = None


class _Bundle(NamedTuple):
    parsed: ssl.SSLContext
    directories: str | None


@functools.lru_cache(_MAX_CACHED)
def _parse(source: _Source) -> _Bundle | None:
    """Return None if the source must be left to Python: it is invalid, or has revocation lists."""
    context = _PlainContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        context.load_verify_locations(source.path, cadata=None if source.path else source.content)
    except OSError, TypeError, ValueError:
        return None
    return None if context.cert_store_stats()["crl"] else _Bundle(context, source.directories)


def file_source(path: Any, directories: str | None = None) -> _Source | None:
    """Return a key for the present contents of a file, or None if it must be left to Python."""
    with suppress(OSError, TypeError, ValueError):
        status = os.stat(path := os.fspath(path))
        if stat.S_ISREG(status.st_mode):  # a pipe can be read only once
            content = Path(path).read_bytes() if time.time() - status.st_ctime < _TIMESTAMP_STEP_S else b""
            version = status.st_dev, status.st_ino, status.st_size, status.st_ctime_ns
            return _Source(path, content, version, directories)
    return None


def _file_bundle(path: Any, directories: str | None = None) -> _Bundle | None:
    return _parse(source) if (source := file_source(path, directories)) else None


def _default_directories() -> str:
    return os.environ.get(_DEFAULTS.openssl_capath_env, _DEFAULTS.openssl_capath)


class TrustStores:
    """Decides which store each context of this process has."""

    def __init__(self, openssl: OpenSSL) -> None:
        self._openssl = openssl
        self._shared = functools.lru_cache(_MAX_CACHED)(self._build)
        #: All that each context has loaded. A context that is missing has a private store.
        self._loaded: WeakKeyDictionary[ssl.SSLContext, tuple[_Bundle, ...]] = WeakKeyDictionary()

    def register(self, context: ssl.SSLContext) -> None:
        """Note a new context, whose store is empty."""
        self._loaded[context] = ()

    def load(self, context: ssl.SSLContext, bundle: _Bundle) -> None:
        loaded = self._loaded.get(context)
        if loaded is None or len(loaded) >= _MAX_COMBINED:
            self.make_private(context)
            self._add(context, bundle)
        elif bundle not in loaded:
            self._openssl.share_store(self._shared((*loaded, bundle)), context)
            self._loaded[context] = (*loaded, bundle)

    def link(self, source: ssl.SSLContext, target: ssl.SSLContext) -> None:
        """Give two contexts one private store, so that they trust the same whatever either of them loads."""
        self.make_private(source)
        self._openssl.share_store(source, target)
        self._loaded.pop(target, None)

    def make_private(self, context: ssl.SSLContext) -> None:
        if loaded := self._loaded.get(context):
            self._openssl.share_store(self._build(loaded), context)
        self._loaded.pop(context, None)

    def _build(self, bundles: tuple[_Bundle, ...]) -> ssl.SSLContext:
        context = _PlainContext(ssl.PROTOCOL_TLS_CLIENT)
        for bundle in bundles:
            self._add(context, bundle)
        return context

    def _add(self, context: ssl.SSLContext, bundle: _Bundle) -> None:
        self._openssl.copy_certificates(bundle.parsed, context)
        if bundle.directories == _default_directories():
            self._openssl.add_default_directories(context)
        elif bundle.directories:  # the script has changed the variable since
            _PlainContext.load_verify_locations(context, capath=bundle.directories)


def share_trust_stores() -> TrustStores | None:
    """Wrap the methods of `SSLContext` that load trusted certificates, if the guard allows it. Call it once."""
    if SHARED_BUNDLES.find_obstacle():  # without a note, since the test may not use TLS
        return None
    stores = TrustStores(load_openssl())
    context_class: Any = gevent.ssl.SSLContext

    # Not `__new__`, whose warnings about deprecated protocols would name the wrapper instead of the caller.
    @around(gevent.ssl.SSLContext, "__init__")
    def create(_original: Function, self: Any, *arguments: Any, **named: Any) -> None:
        if type(self) is context_class:  # a subclass may have loaded certificates by now
            stores.register(self)
        elif (inherited := super(context_class, type(self)).__init__) is not object.__init__:
            inherited(self, *arguments, **named)

    @around(gevent.ssl.SSLContext, "load_verify_locations")
    def load(original: Function, self: Any, cafile: Any = None, capath: Any = None, cadata: Any = None) -> None:
        bundle = None
        if capath is None and SHARED_BUNDLES.applies():  # a worker learns of its master's switch later
            if cadata is None:
                bundle = _file_bundle(cafile)
            elif cafile is None and isinstance(cadata, str | bytes):
                bundle = _parse(_Source(None, cadata))
        if bundle:
            stores.load(self, bundle)
        else:
            stores.make_private(self)
            original(self, cafile, capath, cadata)

    @around(gevent.ssl.SSLContext, "set_default_verify_paths")
    def load_defaults(original: Function, self: Any) -> None:
        path = ssl.get_default_verify_paths().cafile
        if SHARED_BUNDLES.applies() and (bundle := _file_bundle(path, _default_directories())):
            stores.load(self, bundle)
        else:
            stores.make_private(self)
            original(self)

    return stores

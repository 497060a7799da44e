"""The TLS contexts of an HTTP user: ours, or that of its `ssl_context_factory` in any form that Locust accepts."""

import inspect
import os
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, Final
from weakref import WeakKeyDictionary

from swarmproof.client.connections.transport import client_context
from swarmproof.client.connections.trust import Trust

Factory = Callable[..., ssl.SSLContext]
#: Returns the context for a connection that is verified, or for one that is not.
Contexts = Callable[[bool], ssl.SSLContext]

#: The mode of each context as its factory made it. Users may share a context, and each connection changes its mode.
_OWN_MODES: Final[WeakKeyDictionary[ssl.SSLContext, ssl.VerifyMode]] = WeakKeyDictionary()


def factory_of(user: Any) -> Factory:
    """The user's factory, bound as in Locust. A function in the class that needs no argument is left unbound."""
    found = inspect.getattr_static(user, "ssl_context_factory")
    if inspect.isfunction(found):
        parameters = inspect.signature(found).parameters.values()
        if all(one.default is not one.empty or one.kind in (one.KEYWORD_ONLY, one.VAR_KEYWORD) for one in parameters):
            return found
    factory: Factory = user.ssl_context_factory
    return factory


def contexts_of(trust: Trust, factory: Factory | None = None) -> Contexts:
    """A context is made when it is first needed, which takes milliseconds, and then reused."""
    if factory is None:
        return lambda verifies: _verifying(trust) if verifies else _trusting()
    return _FromFactory(factory, trust)


@cache
def _verifying(trust: Trust) -> ssl.SSLContext:
    context = client_context(trust.ca_file)
    if _lacks_authorities(context) and not ssl.get_default_verify_paths().capath:  # as python.org's build for macOS
        return client_context(trust.authorities)
    return context


@cache
def _trusting() -> ssl.SSLContext:
    """A context that takes any certificate. Without CAs: OpenSSL would search them in each handshake all the same."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if key_log := os.environ.get("SSLKEYLOGFILE"):  # as the default context does
        context.keylog_filename = key_log
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


class _FromFactory:
    """Adjusts the factory's one context for each connection, which copies the settings when its handshake begins.

    As in Locust, a connection that is not verified still checks the issuer if the factory asks for that.
    """

    def __init__(self, factory: Factory, trust: Trust) -> None:
        self._factory = factory
        self._trust = trust
        self._context: ssl.SSLContext | None = None
        self._own_mode = ssl.CERT_REQUIRED
        self._has_authorities = False

    def __call__(self, verifies: bool) -> ssl.SSLContext:
        context, factory, trust = self._context, self._factory, self._trust
        if context is None:
            context = self._context = factory(cafile=trust.authorities) if _takes_cafile(factory) else factory()
            self._own_mode = _OWN_MODES.setdefault(context, context.verify_mode)
        context.check_hostname = verifies
        context.verify_mode = ssl.CERT_REQUIRED if verifies else self._own_mode
        if not self._has_authorities and context.verify_mode != ssl.CERT_NONE:
            if trust.ca_file or _lacks_authorities(context):
                context.load_verify_locations(trust.authorities)
            self._has_authorities = True
        return context


def _takes_cafile(factory: Factory) -> bool:
    try:
        inspect.signature(factory).bind(cafile="")
    except TypeError, ValueError:
        return False
    return True


def _lacks_authorities(context: ssl.SSLContext) -> bool:
    with suppress(NotImplementedError):  # a context that asks the operating system, such as truststore's
        return not context.cert_store_stats()["x509"]
    return False

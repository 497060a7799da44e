"""The TLS context of an HTTP user, from its `ssl_context_factory` in any form that Locust accepts."""

import inspect
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any

from requests.utils import DEFAULT_CA_BUNDLE_PATH

Factory = Callable[..., ssl.SSLContext]


def factory_of(user: Any) -> Factory:
    """The user's factory, bound as in Locust. A function in the class that needs no argument is left unbound."""
    found = inspect.getattr_static(user, "ssl_context_factory")
    if inspect.isfunction(found):
        parameters = inspect.signature(found).parameters.values()
        if all(one.default is not one.empty or one.kind in (one.KEYWORD_ONLY, one.VAR_KEYWORD) for one in parameters):
            return found
    factory: Factory = user.ssl_context_factory
    return factory


def context_from(factory: Factory, ca_file: str, *, insecure: bool | None) -> Callable[[], ssl.SSLContext]:
    """A function that makes the context on its first call, which takes milliseconds, and then reuses it.

    As in Locust, `insecure` decides whether the server's name is checked; None leaves that to the factory.
    """

    @cache
    def context() -> ssl.SSLContext:
        trusted = ca_file or ssl.get_default_verify_paths().cafile or DEFAULT_CA_BUNDLE_PATH
        made = factory(cafile=trusted) if _takes_cafile(factory) else factory()
        if ca_file or insecure is not None:
            made.check_hostname = bool(ca_file) or not insecure  # True also makes the certificate required
        if ca_file or _lacks_authorities(made):
            made.load_verify_locations(trusted)
        return made

    return context


def _takes_cafile(factory: Factory) -> bool:
    try:
        inspect.signature(factory).bind(cafile="")
    except TypeError, ValueError:
        return False
    return True


def _lacks_authorities(context: ssl.SSLContext) -> bool:
    with suppress(NotImplementedError):  # a context that asks the operating system, such as truststore's
        return context.verify_mode != ssl.CERT_NONE and not context.cert_store_stats()["x509"]
    return False

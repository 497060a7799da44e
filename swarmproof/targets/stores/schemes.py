"""URL schemes, as the registered systems define them: the Store class for each, and its default port."""

import functools
import re
from collections.abc import Mapping
from importlib import import_module

from swarmproof.core.registry import PluginError, load_class
from swarmproof.protocols.host import BadHost
from swarmproof.targets.stores.store import Store
from swarmproof.targets.stores.systems import SYSTEMS, Scheme


@functools.cache
def known_schemes() -> Mapping[str, Scheme]:
    return {scheme.name: scheme for system in SYSTEMS.usable().values() for scheme in system.schemes}


def load_schemes() -> tuple[str, ...]:
    """Those whose load goes through their Store class."""
    return tuple(name for name, scheme in known_schemes().items() if not scheme.client)


def resolve_scheme(written: str) -> tuple[str, bool]:
    """The store's own scheme for one that applications use, and whether it asks for TLS. Others stay as they are."""
    name = written.strip().lower().removeprefix("jdbc:")
    if name and name not in known_schemes():
        for scheme in known_schemes().values():
            if (tls := re.fullmatch(scheme.tls_aliases, name)) or re.fullmatch(scheme.aliases, name):
                return scheme.name, tls is not None
    return name, False


def scheme_of(written: str) -> Scheme:
    """Its definition; the defaults for one that no system has."""
    name = resolve_scheme(written)[0]
    return known_schemes().get(name) or Scheme(name, "")


def store_class(scheme: str) -> type[Store]:
    """The class for a known scheme. Raises BadHost when it or its client library cannot be imported."""
    known = known_schemes()[scheme]
    try:
        if known.library:
            import_module(known.library)  # here, before the load: it takes a third of a second
        found: type[Store] = load_class(known.store, Store)
    except ModuleNotFoundError:
        package = known.package or known.library
        raise BadHost(f"{scheme}:// needs a client library that is not installed: pip install '{package}'") from None
    except PluginError as error:
        raise BadHost(f"{scheme}://: {SYSTEMS.explain(_kind_of(scheme), error)}") from error
    return found


def _kind_of(scheme: str) -> str:
    return next(kind for kind, system in SYSTEMS.usable().items() if known_schemes()[scheme] in system.schemes)


def default_port(scheme: str) -> int | None:
    """The port of a node that is named without one; None if the scheme has none."""
    known = scheme_of(scheme)
    return (resolve_scheme(scheme)[1] and known.tls_port) or known.port

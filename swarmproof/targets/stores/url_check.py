"""Refuses, before anything connects, the parts of a connection URL that a store would not use."""

from collections.abc import Collection
from difflib import get_close_matches

from swarmproof.core.network.addresses import Host
from swarmproof.protocols.host import BadHost
from swarmproof.targets.stores.address import Login
from swarmproof.targets.stores.store import Store


def check_url(kind: type[Store], host: Host, login: Login) -> None:
    """Raises BadHost, which names the part. It shows no value of a parameter: that may be a secret."""
    try:
        if kind.url_parameters is not None:
            is_ours = kind.__module__.startswith("swarmproof.")
            remedy = "remove it" if is_ours else f"remove it, or list it in {kind.__name__}.url_parameters"
            refuse_unknown(login.parameters, kind.url_parameters, remedy)
        if login.tls is not None:
            if not kind.supports_tls:
                raise ValueError(f"TLS is requested, but {kind.__name__} does not set supports_tls")
            login.tls.context()
        kind.check_url(login.nodes(host)[0])
    except ValueError as error:
        raise BadHost(f"host {host.url!r}: {error}") from None


def refuse_unknown(given: Collection[str], known: Collection[str], remedy: str = "remove it") -> None:
    """Raises ValueError for the first parameter that is not known."""
    for name in given:
        if name not in known:
            close = get_close_matches(name, [*known, "tls", "tls_ca", "tls_cert", "tls_key", "user", "password"], 1)
            hint = f"did you mean {close[0]}?" if close else remedy
            raise ValueError(f"the parameter {name!r} is not supported; {hint}")

"""The TLS settings of a connection URL, under the names that the usual client libraries give them."""

import functools
import os
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from swarmproof.protocols.host_forms import tls_setting_of

if TYPE_CHECKING:
    import ssl

_SWITCHES: Final = ("enabled", "verify", "check_hostname")
_TRUE: Final = ("true", "1", "yes", "on", "required", "cert_required", "optional", "cert_optional", "verify_peer")
_FALSE: Final = ("false", "0", "no", "off", "none", "cert_none", "verify_none")


class Tls(NamedTuple):
    """TLS is required. `ca`, `cert` and `key` are PEM files; without `ca` the system's authorities are trusted."""

    ca: str = ""
    cert: str = ""
    key: str = ""
    key_password: str = ""
    verify: bool = True
    check_hostname: bool = True

    def __repr__(self) -> str:  # it may end up in a log
        return f"Tls({self.ca!r}, {self.cert!r}, verify={self.verify}, check_hostname={self.check_hostname})"

    def context(self) -> ssl.SSLContext:
        """A client context, shared by all connections: do not modify it. Raises ValueError for an unusable file."""
        return _context(self)


def parse_switch(name: str, text: str) -> bool:
    """The value of a boolean query parameter. Raises ValueError."""
    if text.lower() not in (*_TRUE, *_FALSE):
        raise ValueError(f"the parameter {name} must be true or false")
    return text.lower() in _TRUE


def split_tls(parameters: dict[str, str], *, by_scheme: bool, ca: str = "") -> tuple[Tls | None, dict[str, str]]:
    """The TLS settings and the remaining parameters. Any setting turns TLS on. `ca` is --tls-ca. Raises ValueError."""
    settings: dict[str, Any] = {}
    names: dict[str, str] = {}
    rest = {}
    for name, text in parameters.items():
        setting = tls_setting_of(name)
        if setting is None:
            rest[name] = text
        elif names.setdefault(setting, name) != name:
            raise ValueError(f"the parameters {names[setting]} and {name} mean the same; give only one")
        elif setting in _SWITCHES:
            settings[setting] = parse_switch(name, text)
        elif not text:
            raise ValueError(f"the parameter {name} has no value")
        else:
            settings[setting] = text if setting == "key_password" else os.path.expanduser(text)
    if ca and os.path.abspath(settings.setdefault("ca", ca)) != os.path.abspath(ca):
        raise ValueError(f"--tls-ca and the parameter {names['ca']} name different files; give only one")
    enabled = settings.pop("enabled", None)
    if enabled is False and (by_scheme or any(settings.values())):
        raise ValueError(f"the parameter {names['enabled']} turns TLS off, but the scheme or another setting needs it")
    if enabled is False or not (enabled or by_scheme or settings):
        return None, rest
    for setting in ("key", "key_password"):
        if setting in settings and "cert" not in settings:
            raise ValueError(f"the parameter {names[setting]} needs a client certificate in tls_cert")
    if settings.get("verify") is False and settings.setdefault("check_hostname", False):
        raise ValueError(f"the parameter {names['check_hostname']} needs verification, but {names['verify']} is off")
    return Tls(**settings), rest


@functools.lru_cache(maxsize=16)  # loading the system's authorities takes tens of milliseconds
def _context(tls: Tls) -> ssl.SSLContext:
    import ssl  # not earlier: gevent must patch it first

    try:
        context = ssl.create_default_context(cafile=tls.ca or None)
    except OSError as error:
        raise ValueError(f"cannot load the CA certificates in {tls.ca!r}: {error.strerror}") from None
    context.check_hostname = tls.verify and tls.check_hostname
    if not tls.verify:
        context.verify_mode = ssl.CERT_NONE
    if tls.cert:
        try:
            # With a password, even an empty one, OpenSSL does not prompt on the terminal.
            context.load_cert_chain(tls.cert, tls.key or None, tls.key_password)
        except OSError as error:
            raise ValueError(
                f"cannot load the client certificate {tls.cert!r} with the key in {tls.key or tls.cert!r} "
                f"(an encrypted key needs tls_key_password): {error.strerror}"
            ) from None
    return context

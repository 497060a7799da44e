"""Which names and values indicate a secret."""

import re
from functools import lru_cache
from typing import Final

HIDDEN: Final = "***"

_NAME: Final = re.compile(r"[\w.\[\]-]{1,100}")
_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
# The end of a name decides: `password_file` and `token_ttl` are harmless.
_SECRET: Final = re.compile(
    r"(?:passw(?:or)?ds?|passphrase|passcode|secrets?|token|credentials?|authorization|cookies?|signature|sessid"
    r"|session ?id|(?:api|access|secret|private) ?keys?|key base"
    r"|(?:require|db|store|key|root|admin|user|bind|smtp)p(?:ass|wd?)|masterauth| key"
    r"|\b(?:pass|pwd|pw|auth|jwt|bearer|otp|sig|creds))$"
)
_HARMLESS: Final = re.compile(
    r"^(?:no|use|with|without|enable|disable|skip|ask|allow|has|is|max|min) |\bper \w+$|\bfencing token$"
    r"|^(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached) pass$"
    r"|\b(?:routing|partition|primary|foreign|sort|shard|cache|idempotency|public|hot|first|last|start|end|by) key$"
)
_AMBIGUOUS: Final = re.compile(r"^(?:key|code|session|sid|ticket)$|\b(?:password|secret|token|api key) |\btokens$")
_PLACEHOLDER: Final = re.compile(r"""["']*(?:\*{3,}|\{env\.\w+\}|\$\{\w+\}|\$[A-Z_]+|)["']*""")
_MODES: Final = frozenset(
    {"true", "false", "yes", "no", "on", "off", "none", "null", "basic", "bearer", "trust", "md5", "scram-sha-256"}
)
# Where a key is kept. A token in base64 may also begin with a slash, but it has capitals.
_PATH: Final = re.compile(
    r"(?:\{\w+\}|~|\.\.?|/[a-z0-9_.-]++)(?:/[a-z0-9_.-]++)++"
    r"|(?:[\w.{}~$-]*+/)*+[\w{}-]++\.(?:pem|key|crt|der|p8|p12|pfx|jks|pub|gpg|keytab|json|txt|conf|ya?ml)"
)
_OPAQUE: Final = re.compile(r"\w[\w+=-]{9,}", re.ASCII)
_MIXED: Final = re.compile(r"[A-Z]{2}[_-]?[a-z\d]|[a-z\d][A-Z]|(?=[a-z]{0,11}\d)(?=\d{0,11}[a-z])[a-z\d]{12}")
_ORDINARY: Final = re.compile(
    r".{0,5}|[A-Z]?[a-z]{1,9}|[A-Z]{1,9}|\d{1,11}|\d+[.:][\d.:]+|\W+"
    r"|(?i:postgresql|swarmproof|locustfile|linearizable|serializable|replication|production|development)",
    re.DOTALL,
)


def is_secret(name: str, value: str) -> bool:
    """Whether this value of an option, variable, header or parameter is a secret."""
    certain, possible = _classify(name)
    if certain:
        return not is_placeholder(value) and value.lower() not in _MODES and _PATH.fullmatch(value) is None
    return possible and all(looks_random(item.strip()) for item in value.split(","))


def may_be_secret(name: str) -> bool:
    return any(_classify(name))


@lru_cache(maxsize=2048)
def _classify(name: str) -> tuple[bool, bool]:
    """Whether every value of this name is a secret, and whether one that looks random is."""
    if name == "PWD" or not _NAME.fullmatch(name):
        return False, False
    words = " ".join(_WORD.findall(name)).lower()
    if _HARMLESS.search(words):
        return False, False
    return _SECRET.search(words) is not None, _AMBIGUOUS.search(words) is not None


def is_placeholder(value: str) -> bool:
    """Whether it is empty, already hidden, or the name of a variable."""
    return _PLACEHOLDER.fullmatch(value) is not None


def looks_random(value: str) -> bool:
    """Whether it resembles a generated token rather than a word, number, path or address."""
    return _OPAQUE.fullmatch(value) is not None and _MIXED.search(value) is not None


def is_distinctive(value: str) -> bool:
    """Whether a text that contains it must mean the secret. That does not hold for `postgres` or `1`."""
    return _ORDINARY.fullmatch(value) is None and HIDDEN not in value and not is_placeholder(value)

"""Which names and values indicate a secret."""

import re
from functools import lru_cache
from typing import Final

HIDDEN: Final = "***"
#: A shorter part of a URL without a digit is taken for a name.
_MIN_LETTERS: Final = 20

_NAME: Final = re.compile(r"[\w.\[\]-]{1,100}")
_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
# A name that ends like this is certain. For other places in a name, see `_INNER`.
_SECRET: Final = re.compile(
    r"(?:passw(?:or)?ds?|passphrase|passcode|secrets?|token|credentials?|authorization|cookies?|signature|sessid"
    r"|session ?id|(?:api|access|secret|private) ?keys?|key base"
    r"|(?:require|db|store|key|root|admin|user|bind|smtp)p(?:ass|wd?)|masterauth| key"
    r"|\b(?:pass|pwd|pw|auth|jwt|bearer|otp|sig|creds))$"
)
# These only say which of several secrets it is, as in `db_password_prod`.
_QUALIFIERS: Final = re.compile(
    r"(?: (?:prod|production|live|stag(?:e|ing)|dev|development|qa|uat|old|new|previous|primary|secondary|replica|v))+$"
)
_INNER: Final = re.compile(
    r"\b(?:\w*passw(?:or)?ds?|passphrase|pass|pwd|secrets?|token|credentials?|creds"
    r"|(?:api|access|private|signing|encryption|master|licen[cs]e) ?keys?) (.+)"
)
# After the secret's word, these make it a setting about the secret: `password_file`, `token_ttl`.
_ABOUT: Final = re.compile(
    r"\b(?:files?|path|dir|directory|location|ur[il]|endpoint|host|port|name|id|arn|ref|env|var|field|param|header|type"
    r"|kind|mode|method|format|prefix|alg|algo|algorithm|hashers?|scheme|encoding|encryption|policy|regex|pattern"
    r"|provider|backend|store|source|manager|command|cmd|helper|issuer|audience|scopes?|region|version|user|username"
    r"|min|max|len|length|size|bytes|count|rate|limit|rounds|ttl|age|lifetime|timeout|interval|expir\w+|seconds|ms"
    r"|enabled?|disabled?|required?|reset|error|status|message|label|prompt|through)\b"
)
_QUANTITY: Final = re.compile(r"\d{1,5}|[\d.]{1,9} ?[A-Za-z%]{1,3}|\d+\.\d+")
_NOT_WORDS: Final = re.compile(r"(?=\S*[^\sA-Za-z_./-])\S+")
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
# A position in a list. Some services also call a credential a page token, so only a word or a small number stays.
_CURSOR: Final = re.compile(
    r"(?i:(?:next[_-]?)?page|next|continuation|pagination)[_-]?(?i:token)=(?:[a-z]{1,9}|\d{1,5})"
)
# Where a key is kept. A token in base64 may also begin with a slash, but it has capitals.
_PATH: Final = re.compile(
    r"(?:\{\w+\}|~|\.\.?|/[a-z0-9_.-]++)(?>/[a-z0-9_.-]++)++"
    r"|(?>[\w.{}~$-]*+/)*+[\w{}-]++\.(?:pem|key|crt|der|p8|p12|pfx|jks|pub|gpg|keytab|json|txt|conf|ya?ml)"
)
_OPAQUE: Final = re.compile(r"\w[\w+=-]{9,}", re.ASCII)
_MIXED: Final = re.compile(r"[A-Z]{2}[_-]?[a-z\d]|[a-z\d][A-Z]|(?=[a-z]{0,11}\d)(?=\d{0,11}[a-z])[a-z\d]{12}")
_JOINED_WORDS: Final = re.compile(r"[A-Z]?[a-z]{2,}+(?>[_-]?[A-Z][a-z]++|[_-][a-z]{2,}+)++\d{0,2}")
_VOWELS: Final = frozenset("aeiouy")
_ORDINARY: Final = re.compile(
    r".{0,5}|[A-Z]?[a-z]{1,9}|[A-Z]{1,9}|\d{1,11}|\d+[.:][\d.:]+|\W+"
    r"|(?i:postgresql|swarmproof|locustfile|linearizable|serializable|replication|production|development)",
    re.DOTALL,
)


def is_secret(name: str, value: str) -> bool:
    """Whether this value of an option, variable, header or parameter is a secret."""
    certain, likely, possible = _classify(name)
    if certain and _CURSOR.fullmatch(f"{name}={value}"):
        return False
    if likely and not _QUANTITY.fullmatch(value) and "://" not in value:
        # A name in lower case may also be that of a request or of a member of a reply.
        certain = certain or name.isupper() or (is_distinctive(value) and _NOT_WORDS.fullmatch(value) is not None)
    if certain:
        return not is_placeholder(value) and value.lower() not in _MODES and _PATH.fullmatch(value) is None
    return possible and all(looks_random(item.strip()) for item in value.split(","))


@lru_cache(maxsize=2048)
def is_secret_column(name: str) -> bool:
    """Whether a column of test data holds secrets. One such as `code` or `product_key` usually identifies its row."""
    found = _SECRET.search(_QUALIFIERS.sub("", " ".join(_WORD.findall(name)).lower()))
    return found is not None and found[0] != " key" and _classify("_".join(name.split()))[0]


def may_be_secret(name: str) -> bool:
    return any(_classify(name))


@lru_cache(maxsize=2048)
def _classify(name: str) -> tuple[bool, bool, bool]:
    """Whether every value of this name is a secret, whether most are, and whether one that looks random is."""
    if name == "PWD" or not _NAME.fullmatch(name):
        return False, False, False
    words = " ".join(_WORD.findall(name)).lower()
    subject = _QUALIFIERS.sub("", words)
    if _HARMLESS.search(words) or _HARMLESS.search(subject):
        return False, False, False
    inner = _INNER.search(words)
    is_likely = inner is not None and not _ABOUT.search(inner[1])
    return _SECRET.search(subject) is not None, is_likely, _AMBIGUOUS.search(words) is not None


def is_token_in_url(part: str) -> bool:
    """Whether a segment of a path, or a parameter, is a token rather than a name such as `createPayment`."""
    return looks_random(part) and (len(part) >= _MIN_LETTERS or any(map(str.isdecimal, part)))


def is_generated_name(name: str) -> bool:
    """Whether a key, or a part of a path, is a token. Unlike values, these often are words, as in `addressLine1`."""
    name = name.lstrip("+-")
    if not is_token_in_url(name):
        return False
    words = _WORD.findall(name) if _JOINED_WORDS.fullmatch(name) else []
    return len(words) < 2 or any(_VOWELS.isdisjoint(word.lower()) for word in words)


def is_placeholder(value: str) -> bool:
    """Whether it is empty, already hidden, or the name of a variable."""
    return _PLACEHOLDER.fullmatch(value) is not None


def looks_random(value: str) -> bool:
    """Whether it resembles a generated token rather than a word, number, path or address."""
    return _OPAQUE.fullmatch(value) is not None and _MIXED.search(value) is not None


def is_distinctive(value: str) -> bool:
    """Whether a text that contains it must mean the secret. That does not hold for `postgres` or `1`."""
    return _ORDINARY.fullmatch(value) is None and HIDDEN not in value and not is_placeholder(value)

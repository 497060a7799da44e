"""What is never tried: anything that may send mail, call other addresses, run code or change credentials.

Names are compared word by word, so `description` is not taken for `script`. They are only a first filter: the user
sees the endpoints before the first write, and no body ever contains an address that leads anywhere.
"""

import re
from functools import lru_cache
from itertools import pairwise
from typing import Any, Final

from swarmproof.commands.new.api.description import mapping, text

_MAIL: Final = "it may send mail or messages"
_CALLS: Final = "it may call other addresses"
_RUNS: Final = "it may run code"
_LOGINS: Final = "it may change credentials or access"
_PAYS: Final = "it may move money"

#: Singular words, or two joined. They are refused in a path and in the name of a field.
_ANYWHERE: Final = {
    _MAIL: "mail email smtp sms mms invite invitation notification notifier notify newsletter recipient phone fax",
    _CALLS: "hook webhook callback mirror migrate migration proxy remote endpoint datasource webhookurl",
    _RUNS: "script exec execute command cmd shell cron crontab sql lambda entrypoint container dockerfile",
    _LOGINS: "password passwd passphrase pwd secret token credential apikey accesskey privatekey publickey sshkey "
    "gpgkey keypair certificate cert oauth auth authentication authorization login otp totp mfa sso saml ldap oidc",
}
_IN_PATHS: Final = {
    _MAIL: "send subscription subscriber subscribe alert reminder campaign broadcast call contactpoint assignment",
    _CALLS: "connection connector integration import export sync replication federation fork storage feed tunnel",
    _RUNS: "automation runner job build pipeline execution trigger dispatch function plugin extension backfill dagrun "
    "workflow schedule pod daemonset statefulset replicaset codespace eventrule install installation ml vm droplet "
    "apps instances clusters nodes databases balancer",
    _LOGINS: "admin key session account member membership collaborator role permission grant acl policy identity "
    "users client application scim collaboration firewall whitelist allowlist",
    _PAYS: "payment charge refund payout transfer billing checkout",
}
#: These are also found inside a word, as in `mutatingwebhookconfigurations`.
_INSIDE_WORDS: Final = {
    _CALLS: "webhook callback remote apiservice",
    _RUNS: "stackscript podtemplate replicationcontroller workflow",
    _LOGINS: "password credential permission serviceaccount",
}
_IN_FIELDS: Final = {
    _MAIL: "cc bcc assignee reviewer",
    _CALLS: "url uri href link host hostname website homepage domain addr address ip server dsn image avatar",
    _RUNS: "expression template",
    _LOGINS: "admin superuser staff acl user username owner member role",
}
_ADDRESS_FORMATS: Final = re.compile(r"ur[il]|iri|mail|host|ipv|^ip$|cidr|phone|password|binary")
#: A URL, a mailbox, an IP address, a host with a port, or a telephone number.
_ADDRESS: Final = re.compile(
    r"//|\\\\|\w@\w|localhost|\d(\.\d+){3}|^\[?[0-9a-f:]*::[0-9a-f:]*(\]|$)|^[a-z][\w.-]*:\d{2,5}(/|$)|^\+\d[\d -]{6}",
    re.IGNORECASE,
)
#: A number such as `max_tokens` or `image_width` only measures what it names.
_MEASURES: Final = frozenset({"count", "height", "length", "limit", "max", "min", "size", "total", "width"})
_HOST_NAME: Final = re.compile(r"\w\.[A-Za-z]{2}")
_NAME: Final = re.compile(r"[\w@$][\w :@$/\[\]-]{0,99}")
_ID_WORDS: Final = ("id", "ids", "uuid", "guid", "uid", "pk")
#: What an operation says about itself.
_PROSE: Final = {
    _MAIL: re.compile(r"\b(sends?|sent|deliver\w*)\b[^.]{0,60}\b(e?-?mails?|sms|invit\w+)\b|\b(e-?mailed|notif\w+)\b"),
    _CALLS: re.compile(r"\bweb ?hooks?\b|\be-?mails?\b[^.]{0,30}\bsent\b"),
    _RUNS: re.compile(r"\b(triggers?|executes?|launch(es)?|deploys?|dispatch(es)?)\b|\b(runs?|starts?) (an?|the) "),
}
#: An operation of these resources may be a mere record, unless its path also has one of `_STARTED_BY`.
_STARTED: Final = frozenset({"run", "deployment"})
_STARTED_BY: Final = frozenset({"repo", "project", "app", "namespace", "action", "thread", "site", "environment"})
_CACHED_NAMES: Final = 4096


def _table(*groups: dict[str, str]) -> dict[str, str]:
    return {word: reason for group in groups for reason, listed in group.items() for word in listed.split()}


_PATH_WORDS: Final = _table(_ANYWHERE, _IN_PATHS)
_SUSPECT_ANYWHERE: Final = _table(_ANYWHERE)
_PARTS: Final = _table(_INSIDE_WORDS)
_PART: Final = re.compile("|".join(_PARTS))
_FIELD_WORDS: Final = _table(_ANYWHERE, _IN_FIELDS)


def words(name: str) -> list[str]:
    """Return the lowercase words of `snake_case`, `camelCase` or a path."""
    return list(_words(text(name)))


@lru_cache(_CACHED_NAMES)
def _words(name: str) -> tuple[str, ...]:
    return tuple(word.lower() for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name))


@lru_cache(_CACHED_NAMES)
def singular(word: str) -> str:
    return re.sub(r"(?<=ch|sh|ss)es$|(?<=x)es$|(?<![su])s$", "", re.sub(r"ies$", "y", word))


def noun(name: str) -> str:
    """Return what a collection and a field that refers to it have in common: `flow_runs` and `flowRunId`."""
    return singular("".join(word for word in words(name) if word not in _ID_WORDS))


def names_id(name: str) -> bool:
    return any(word in (*_ID_WORDS, "parent") for word in words(name)[-1:])


def is_name(name: str) -> bool:
    """Return whether a member of this name may be sent, and be a part of a dotted path."""
    return bool(_NAME.fullmatch(name))


def is_address(value: str, *, is_listed: bool = False) -> bool:
    """In an enumeration, `order.paid` is a word of the application. Elsewhere it may be a host."""
    return bool(_ADDRESS.search(value) or (not is_listed and _HOST_NAME.search(value)))


def why_path_is_refused(path: str) -> str:
    """Return the reason, or ""."""
    segments = [one for one in path.split("/") if one and "{" not in one]
    if segments and words(segments[-1])[-1:] == ["user"]:  # in the middle, it means the one who is logged in
        return f"{_LOGINS} (user)"
    if segments[-1:] == ["actions"]:
        return f"{_RUNS} (actions)"
    found = {singular(word) for segment in segments for word in words(segment)}
    if (started := found & _STARTED) and found & _STARTED_BY:
        return f"{_RUNS} ({min(started)})"
    return next(filter(None, (_refused_word(segment, is_path=True) for segment in segments)), "")


def names_credentials(segment: str) -> bool:
    """Return whether it is a collection such as `tokens`, whose kinds may follow it, as in /tokens/personal."""
    return any(
        word != singular(word) and _LOGINS in (_PATH_WORDS.get(word), _PATH_WORDS.get(singular(word)))
        for word in words(segment)[-1:]
    )


def why_operation_is_refused(operation: Any) -> str:
    operation = mapping(operation)
    if operation.get("callbacks"):
        return f"{_CALLS} (callbacks)"
    prose = f"{text(operation.get('summary'))}. {text(operation.get('description'))}".lower()
    for reason, pattern in _PROSE.items():
        if found := pattern.search(prose):
            return f'{reason} ("{found[0].strip()}")'
    return ""


def why_field_is_refused(name: str, schema: Any) -> str:
    if found := _ADDRESS_FORMATS.search(text(mapping(schema).get("format"))):
        return f"its format is {found[0]}"
    kind, said = mapping(schema).get("type"), words(name)
    if kind in ("integer", "number") and not _MEASURES.isdisjoint(said):
        return ""
    if mapping(schema).get("enum") and not names_id(name):  # `link_type` chooses a word, and holds no address
        said = [word for word in said if word not in _IN_FIELDS[_CALLS].split()]
        return _refused_word("_".join(said), is_path=False)
    return _refused_word(name, is_path=False)


def names_mailbox(name: str) -> bool:
    """Return whether a member only records an e-mail address. `notify_email` and `owner_email` ask for more."""
    match = re.fullmatch(r"(.*_)?e?mail(_address)?", "_".join(map(singular, words(name))))
    return match is not None and not _refused_word(match[1] or "", is_path=False)


def may_be_sent_empty(name: str) -> bool:
    """A list of no links or members does nothing. One of no commands still shows what the resource is for."""
    return names_mailbox(name) or _SUSPECT_ANYWHERE.keys().isdisjoint(map(singular, words(name)))


@lru_cache(_CACHED_NAMES)
def _refused_word(name: str, *, is_path: bool) -> str:
    table, found = _PATH_WORDS if is_path else _FIELD_WORDS, words(name)
    for word in [*found, *map("".join, pairwise(found))]:
        if reason := table.get(word) or table.get(singular(word)):
            return f"{reason} ({word})"
    part = _PART.search(name.lower())
    return f"{_PARTS[part[0]]} ({part[0]})" if part else ""

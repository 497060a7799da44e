"""How text gets out of a log: redacted before it is cut or split into lines, or not at all if logs are private."""

import codecs
import os
import re
from collections.abc import Iterator
from itertools import accumulate
from typing import BinaryIO, Final

from swarmproof.core.redaction.known import find_all
from swarmproof.core.redaction.names import is_distinctive, is_secret, may_be_secret
from swarmproof.core.redaction.patterns import Span, hide
from swarmproof.core.redaction.sent.folder import SENT_SECRETS
from swarmproof.core.redaction.shared_logins import read_logins

#: So much is read on each side of an excerpt, to recognize a secret that its edge cuts. A private key fits.
MARGIN_BYTES: Final = 8 * 1024
#: Replaces what a service wrote while logs are private.
WITHHELD: Final = "not shown because logs are private"
#: Replaces what a service wrote after a request whose secrets are unknown.
UNSEARCHED: Final = "left out because not all requests could be searched for secrets"

_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")
# A line of a private key whose first line is out of reach.
_KEY_LINE: Final = re.compile(r"^(?![0-9a-f]+\r?$)[A-Za-z0-9+/]{64,76}\r?$", re.MULTILINE)
_LINE: Final = re.compile(r"[^\n]+")
# A word and the next, as servers log the commands of a text protocol: `password hunter2`, `"AUTH" "hunter2"`.
_ARGUMENT: Final = re.compile(r"""(?<![\w./-])([A-Za-z][\w-]*+)(?=[\\"']*+[ \t]++[\\"']*+([^\s\\"']++))""")
# Words, paths, times, addresses, remarks in brackets, and the next field of the line.
_PROSE: Final = re.compile(r"[A-Za-z_./-]++|[\d.:TZ+-]++[a-z]{0,2}|[(\[{<].*|[\w.]++(?:=[^=]|://).*")

_are_private = False


def set_logs_private(are_private: bool) -> None:
    """Whether this process keeps the output of services, steps and containers out of everything but their logs."""
    global _are_private
    _are_private = are_private


def are_logs_private() -> bool:
    return _are_private


def quote_output(text: str) -> str:
    """What a message may show of the output of a service, step or container. Shorten it only afterwards."""
    return text and (why_not_quoted() or redact_lines(text))


def why_not_quoted() -> str:
    """Return what replaces the latest output of a service, or "" if it may be quoted. It may wait for the load."""
    return WITHHELD if _are_private else "" if SENT_SECRETS.catch_up() else UNSEARCHED


def redact_lines(text: str) -> str:
    """As `redact`, but the text keeps its number of lines."""
    return _redact_part("", text, "")


def read_redacted(log: BinaryIO, start: int, end: int) -> str:
    """The text between two offsets, without secrets and colours. It keeps its number of lines. Errors: OSError."""
    first = log.seek(max(0, start - MARGIN_BYTES))
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    sizes = (start - first, max(0, end - start), MARGIN_BYTES)
    return _redact_part(*(_COLOUR.sub("", decoder.decode(log.read(size))) for size in sizes))


def read_tail(log: BinaryIO, size_bytes: int, offset: int = 0) -> str:
    """As `read_redacted`, for at most the last `size_bytes` after `offset`."""
    end = log.seek(0, os.SEEK_END)
    SENT_SECRETS.catch_up()
    return read_redacted(log, max(offset, end - size_bytes), end)


def _redact_part(before: str, part: str, after: str) -> str:
    read_logins()
    text = before + part + after
    low, high = accumulate((len(before), len(part)))
    secrets = [*find_all(text), *_find_arguments(text)]
    first = before.rfind("\n") + 1  # this search is slow, and needs no more context than whole lines
    sent = SENT_SECRETS.find(text[first:high] + after.partition("\n")[0])
    secrets += [(first + start, first + end) for start, end in sent]
    secrets += [key.span() for key in _KEY_LINE.finditer(text)]
    lines = [line for start, end in secrets for line in _LINE.finditer(text, max(low, start), min(high, end))]
    return hide(part, [(line.start() - low, line.end() - low) for line in lines])


def _find_arguments(text: str) -> Iterator[Span]:
    """Values that follow a secret's name after only a space. Plain words stay, as in `password rejected`."""
    for found in _ARGUMENT.finditer(text):
        name, value = found[1], found[2].rstrip(".,:;!?)]}")
        if may_be_secret(name) and is_secret(name, value) and is_distinctive(value) and not _PROSE.fullmatch(value):
            yield found.span(2)

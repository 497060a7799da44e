"""What a server says of an error, made fit for the table of failures.

The words are the server's own, and often the only thing that leads to the cause. But the table has a line for each
text: so counts and ids in it are left out, it is one line of bounded length, and there are only so many.
"""

import re
from http import HTTPStatus
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.examples.folding import CODE_LABEL

MAX_CHARS: Final = 120
# Different texts of one process; a server that puts a name into each would fill the memory of Locust's master.
MAX_TEXTS: Final = 200
SERVER_ERROR: Final = "server error"

_PHRASES: Final = "|".join(re.escape(status.phrase) for status in HTTPStatus)
# A status or an error code says what happened, and an address where; other numbers are sizes, counts and times.
_KEPT: Final = "|".join(
    (
        r"\b(?:http|ws)s?://[^\s/]+",
        r"\b\d{1,3}(?:\.\d{1,3}){3}\b(?::\d{1,5}\b(?!->)|', \d{1,5}\b)?",  # before "->" stands the client's own port
        r"(?:\[[0-9a-f:]+\]|\blocalhost|\b[a-z][\w-]{0,62}\.[a-z]{2,20}):\d{1,5}\b",
        rf"(?i:(?:{CODE_LABEL}|\bport)['\"]?[ :=(]{{1,3}}['\"]?-?\d\w{{0,4}}\b)",
        rf"\b[1-5]\d\d,? (?:Server Error|Client Error|message=|{_PHRASES})",
        r"\(\d{3,5}(?:, ['\"]|\) [A-Z_]{4})",  # MySQL: (1213, 'Deadlock ...; AMQP: (404) NOT_FOUND
    )
)
# Ids are long and have a digit.
_NUMBERS: Final = re.compile(rf"(?P<kept>{_KEPT})|\b(?:(?=[a-f]*\d)[0-9a-f-]{{8,}}|\d+)")
_CODE: Final = re.compile(r"""\bcode['"]?[ :=]{1,3}(-?\d{1,5})\b""")
_known: set[str] = set()


def without_numbers(text: str) -> str:
    """Replace counts and ids with N."""
    return _NUMBERS.sub(lambda found: found["kept"] or "N", text)


def servers_words(text: str, otherwise: str = SERVER_ERROR) -> str:
    """The text as the table shows it; `otherwise` when there is none, or there are too many.

    >>> servers_words("etcdserver: request timed out,\\n waited 7001 ms")
    'etcdserver: request timed out, waited N ms'
    """
    try:
        line = without_numbers(" ".join(redact(text).split()))
        line = "".join(character if character.isprintable() else "?" for character in line)
        if len(line) > MAX_CHARS:
            code = _CODE.search(line)  # some libraries put it at the end of a long text
            ending = f"... code {code[1]}" if code and code.end() > MAX_CHARS - 3 else "..."
            line = line[: MAX_CHARS - len(ending)] + ending
        if not line or (line not in _known and len(_known) >= MAX_TEXTS):
            return otherwise
        _known.add(line)
        return line
    except Exception as error:
        internal_errors.add_and_log(error)
        raise

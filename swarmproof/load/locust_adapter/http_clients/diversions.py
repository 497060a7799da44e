"""Redirects to a login, maintenance or error page, which clients count as successes although nothing was done."""

import re
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

_WORD: Final = re.compile(
    r"/(?:(?:wp-)?log[-_]?[io]n|sign[-_]?in|sso|o?auth2?|authori[sz]e|authenticate|sessions?/new"
    r"|(?:under[-_]?)?maintenance|unavailable|error|(?:access[-_]?)?denied|forbidden|unauthori[sz]ed|40[134]|50[03])"
)
#: A whole segment of the path, or the first label of the host.
_BARRIER: Final = re.compile(_WORD.pattern + r"(?:\.\w+)?(?=[/;])", re.IGNORECASE)
#: These lead to the login page when they succeed.
_ACCOUNT: Final = re.compile(r"regist(?:er|ration)|sign[-_]?(?:up|out)|log[-_]?out|password|activat", re.IGNORECASE)


def is_diverted(asked: str, reached: str) -> bool:
    """Return whether a request for the URL `asked` was turned away, if redirects led it to `reached`."""
    if not _WORD.search(f"/{reached.lower()}"):  # parsing the URLs is slow
        return False
    try:
        first, last = urlsplit(asked), urlsplit(urljoin(asked, reached))
    except ValueError:
        return False
    before, after = (set(_BARRIER.findall(f"/{one.netloc.partition('.')[0]}{one.path}/")) for one in (first, last))
    return bool(after - before) and not _ACCOUNT.search(first.path)


def was_diverted(asked: object, response: Any) -> bool:
    """The same for the `url` and `response` of a `request` event, whether or not the client followed the redirect."""
    try:
        is_unfollowed = 300 <= response.status_code < 400
        reached = str(response.headers.get("location") or "" if is_unfollowed else response.request.url)
    except Exception:  # a script can pass anything as its response
        return False
    return reached != asked and is_diverted(str(asked), reached)

"""Secrets in the path and query of a URL, as in a webhook's. No name marks them as secrets."""

import re
from typing import Final

from swarmproof.redaction.known import _remember_with_name, remember_secret
from swarmproof.redaction.names import looks_random

_URL: Final = re.compile(r"://(?:[^\s/?]*@)?(?P<host>[^\s/?]+(?:/|\?))(?P<rest>\S+)")
_DELIMITER: Final = re.compile(r"[/?&#:;,.@]|=(?=\w)")
#: A shorter segment without a digit is taken for a name, such as `createPayment`.
_MIN_LETTERS: Final = 20


def remember_url_tokens(text: str) -> None:
    """Hide the segments and parameters of its URLs that look like tokens, wherever they appear."""
    for url in _URL.finditer(text):
        for part in filter(looks_random, _DELIMITER.split(url["rest"])):
            if len(part) >= _MIN_LETTERS or re.search(r"\d", part):
                remember_secret(part)


def remember_url_path(url: str) -> None:
    """Hide its whole path and query where they follow its host. Elsewhere, `/v1` may mean anything."""
    if found := _URL.search(url):
        for rest in filter(None, {found["rest"], found["rest"].partition("?")[0]}):
            _remember_with_name(found["host"], rest)

"""Secrets in the path and query of a URL, as in a webhook's. No name marks them as secrets."""

import re
from typing import Final

from swarmproof.core.redaction.known import remember_secret, remember_with_name
from swarmproof.core.redaction.patterns import find_url_tokens

_URL: Final = re.compile(r"://(?:[^\s/?]*@)?(?P<host>[^\s/?]+(?:/|\?))(?P<rest>\S+)")


def remember_url_tokens(text: str) -> None:
    """Hide the segments and parameters of its URLs that look like tokens, wherever they appear."""
    for start, end in find_url_tokens(text):
        remember_secret(text[start:end])


def remember_url_path(url: str) -> None:
    """Hide its whole path and query where they follow its host. Elsewhere, `/v1` may mean anything."""
    if found := _URL.search(url):
        for rest in filter(None, {found["rest"], found["rest"].partition("?")[0]}):
            remember_with_name(found["host"], rest)

"""GraphQL over HTTP, where a POST may only read and a 200 may report an error."""

import json
import re
from typing import Final

#: The start of a document, after any white space and comments, in a JSON body.
_DOCUMENT: Final = re.compile(rb'"query"\s*:\s*"(?:\s|\\[nrt]|#[^\\"]*\\n)*(?:(?:query|mutation|fragment)\b|\{)')
_SIGNS: Final = (b'"variables"', b'"operationName"')


def is_graphql(path: str, body: bytes) -> bool:
    """Return whether a request carries a GraphQL document. Other APIs have a field "query" too."""
    if b'"query"' not in body or not _DOCUMENT.search(body):
        return False
    return "graphql" in path.lower() or "gql" in path.lower() or any(sign in body for sign in _SIGNS)


def only_reads(path: str, body: bytes) -> bool:
    """Return whether a complete request body is a GraphQL document without a mutation."""
    return is_graphql(path, body) and b"mutation" not in body


def has_errors(content: object) -> bool:
    """Return whether the body of a response, or of a batch of them, lists errors."""
    if not isinstance(content, bytes | bytearray) or b'"errors"' not in content:
        return False
    try:
        answer = json.loads(content)
    except (ValueError, RecursionError):
        return False
    return any(isinstance(one, dict) and one.get("errors") for one in (answer if type(answer) is list else [answer]))

"""GraphQL over HTTP, where a POST may only read and a 200 may report an error."""

import json
import re
from typing import Final

#: White space and comments, in a JSON string.
_IGNORED: Final = rb'(?>\s|\\[nrt]|#(?>[^\\"]|\\[^n])*+\\n)*+'
#: The start of a document: a definition up to its variables, directives or fields, or the first field of a bare query.
_DOCUMENT: Final = re.compile(
    rb'"query"\s*:\s*"~(?:(?:query|mutation|fragment\b~\w+~on)\b~\w*~[({@]|\{~[A-Za-z_.])'.replace(b"~", _IGNORED)
)
#: A body that has the document alone, or another member that GraphQL defines.
_ENVELOPE: Final = re.compile(
    rb'"(?:variables|operationName|extensions)"|^[\s\[]*\{\s*"query"\s*:\s*"(?>[^\\"]|\\.)*+"\s*\}'
)


def is_graphql(body: bytes) -> bool:
    """Return whether a request carries a GraphQL document. Other APIs have a member "query" too."""
    return body.find(b'"query"') >= 0 and _DOCUMENT.search(body) is not None


def only_reads(body: bytes) -> bool:
    """Return whether a complete body is a GraphQL request without a mutation, and not an object that has a query."""
    return is_graphql(body) and b"mutation" not in body and _ENVELOPE.search(body) is not None


def has_errors(content: object) -> bool:
    """Return whether the body of a response, or of a batch of them, lists errors."""
    if not isinstance(content, bytes | bytearray) or b'"errors"' not in content:
        return False
    try:
        answer = json.loads(content)
    except ValueError, RecursionError:
        return False
    return any(isinstance(one, dict) and one.get("errors") for one in (answer if type(answer) is list else [answer]))

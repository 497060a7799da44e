"""Makes Locust's FastHttpUser report a request whatever its body contains.

Locust fires no `request` event for an exception that it does not expect. geventhttpclient 2.6 raises one for an error
reply that is not UTF-8, and 2.7 for a body that cannot be decompressed.
"""

import functools
import zlib
from typing import Any

import brotli
from geventhttpclient.useragent import UserAgent
from locust.contrib.fasthttp import FastResponse, ResponseContextManager

from swarmproof.load.locust_adapter.patches import Function, add_lazy_attribute, around, wrap


class UndecodableBody(zlib.error, ValueError):
    """A body does not have the `Content-Encoding` that it declares. Locust counts a `zlib.error` as a failure."""


@functools.cache
def report_unreadable_bodies() -> None:
    wrap(FastResponse, "_content", _with_expected_errors)
    around(UserAgent, "_conversation_str")(_describe_any_reply)
    # Locust copies a response for a with-block without this slot of geventhttpclient 2.7, which every read needs.
    add_lazy_attribute(ResponseContextManager, "_is_stream_consumed", lambda _: False)


def _with_expected_errors(read: Function) -> Function:
    def content(response: Any) -> Any:
        try:
            return read(response)
        except (ValueError, zlib.error, brotli.error) as error:
            response.release()
            raise UndecodableBody(str(error)) from error
        except Exception:
            # Locust reports this error. With 2.7, a script that then looks at the text would raise another.
            if "content-encoding" not in response.headers:
                response._cached_content = bytes(response.stream._body_buffer)
            raise

    return content


def _describe_any_reply(describe: Function, url: str, response: Any, **named: Any) -> Any:
    """Return the `http_log` of a bad status, which remains the request's error."""
    try:
        return describe(url, response, **named)
    except UndecodableBody:
        response._cached_content = b""
    except UnicodeDecodeError:
        named["encoding"] = "latin-1"  # it accepts any bytes
    return describe(url, response, **named)

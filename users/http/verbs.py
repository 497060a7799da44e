"""The session's shortcuts for HTTP methods, such as `get` and `post`."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


class Verbs:
    """The base of `FastHttpSession`. All methods take the arguments of `request`."""

    #: The name in the statistics for requests without `name=`; None uses the URL.
    request_name: str | None = None

    def request(self, method: str, url: str, **arguments: Any) -> Any:
        raise NotImplementedError

    def get(self, url: str, **arguments: Any) -> Any:
        return self.request("GET", url, **arguments)

    def post(self, url: str, data: Any = None, json: Any = None, **arguments: Any) -> Any:
        return self.request("POST", url, data=data, json=json, **arguments)

    def head(self, url: str, **arguments: Any) -> Any:
        """Send a HEAD request and return its `Response`. See `request` for the arguments."""
        return self.request("HEAD", url, **arguments)

    def options(self, url: str, **arguments: Any) -> Any:
        """Send an OPTIONS request and return its `Response`. See `request` for the arguments."""
        return self.request("OPTIONS", url, **arguments)

    def delete(self, url: str, **arguments: Any) -> Any:
        """Send a DELETE request and return its `Response`. See `request` for the arguments."""
        return self.request("DELETE", url, **arguments)

    def patch(self, url: str, data: Any = None, **arguments: Any) -> Any:
        """Send a PATCH request and return its `Response`. See `request` for the arguments."""
        return self.request("PATCH", url, data=data, **arguments)

    def put(self, url: str, data: Any = None, **arguments: Any) -> Any:
        """Send a PUT request and return its `Response`. See `request` for the arguments."""
        return self.request("PUT", url, data=data, **arguments)

    def iter_lines(self, url: str, method: str = "GET", **arguments: Any) -> Iterator[str]:
        """Send a request and yield the lines of its body as they arrive, decoded as UTF-8. Raises if it fails."""
        response = self.request(method, url, stream=True, **arguments)
        response.raise_for_status()
        for line in response.iter_lines(1024, delimiter=b"\n"):
            yield line.decode("utf-8", "replace")

    @contextmanager
    def rename_request(self, name: str) -> Iterator[None]:
        """Record the requests in this with-block as `name`, unless they pass `name=` themselves."""
        previous = self.request_name
        self.request_name = name
        try:
            yield
        finally:
            self.request_name = previous

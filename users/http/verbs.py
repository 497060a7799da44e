"""`get`, `post` and the others: `request` with a method."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


class Verbs:
    """Base of the session. Arguments are those of `request`."""

    #: Requests are told under this name unless they have one of their own.
    request_name: str | None = None

    def request(self, method: str, url: str, **arguments: Any) -> Any:
        raise NotImplementedError

    def get(self, url: str, **arguments: Any) -> Any:
        return self.request("GET", url, **arguments)

    def post(self, url: str, data: Any = None, json: Any = None, **arguments: Any) -> Any:
        return self.request("POST", url, data=data, json=json, **arguments)

    def head(self, url: str, **arguments: Any) -> Any:
        return self.request("HEAD", url, **arguments)

    def options(self, url: str, **arguments: Any) -> Any:
        return self.request("OPTIONS", url, **arguments)

    def delete(self, url: str, **arguments: Any) -> Any:
        return self.request("DELETE", url, **arguments)

    def patch(self, url: str, data: Any = None, **arguments: Any) -> Any:
        return self.request("PATCH", url, data=data, **arguments)

    def put(self, url: str, data: Any = None, **arguments: Any) -> Any:
        return self.request("PUT", url, data=data, **arguments)

    def iter_lines(self, url: str, method: str = "GET", **arguments: Any) -> Iterator[str]:
        """The lines of a response while it comes."""
        response = self.request(method, url, stream=True, **arguments)
        response.raise_for_status()
        for line in response.iter_lines(1024, delimiter=b"\n"):
            yield line.decode("utf-8", "replace")

    @contextmanager
    def rename_request(self, name: str) -> Iterator[None]:
        """Tell the requests of this block under one name."""
        previous = self.request_name
        self.request_name = name
        try:
            yield
        finally:
            self.request_name = previous

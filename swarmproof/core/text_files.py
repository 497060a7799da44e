"""Opens a user's file as text. No code page is guessed: a wrong guess would change names and passwords."""

import io
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


class NotTextError(OSError):
    """A file cannot be decoded. The message has its name and the remedy."""

    def __init__(self, path: Path, encoding: str) -> None:
        super().__init__(f"{path} is not {encoding} text: save it as UTF-8")
        self.path = path


@contextmanager
def open_text(path: Path, encoding: str = "", *, newline: str | None = None) -> Iterator[io.TextIOWrapper]:
    """Stream a file in UTF-8, UTF-16 or UTF-32, with or without a byte-order mark, or in the named `encoding`.

    Raises OSError, which is a NotTextError if reading meets bytes that cannot be decoded.
    """
    with path.open("rb") as data:
        encoding = encoding or json.detect_encoding(data.peek(4))
        try:
            with io.TextIOWrapper(data, encoding, newline=newline) as text:
                yield text
        except UnicodeDecodeError:
            raise NotTextError(path, encoding.removesuffix("-sig").upper()) from None

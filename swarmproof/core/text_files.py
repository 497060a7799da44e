"""Opens a user's file as text. No code page is guessed: a wrong guess would change names and passwords."""

import io
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any


class NotTextError(OSError):
    """A file cannot be decoded. As for other OSErrors, the message has the file's name and `strerror` does not."""

    @classmethod
    def of(cls, path: Path, encoding: str = "UTF-8") -> NotTextError:
        error = cls(f"{path} is not {encoding} text: save it as UTF-8")
        error.strerror = f"it is not {encoding} text: save it as UTF-8"
        return error


@contextmanager
def open_text(
    path: Path, encoding: str = "", *, newline: str | None = None, opener: Callable[[Path, str], Any] = open
) -> Iterator[io.TextIOWrapper]:
    """Stream a file in UTF-8, UTF-16 or UTF-32, with or without a byte-order mark.

    `encoding` applies to a file whose first bytes do not show one of those. `opener` may be `gzip.open`.
    Raises OSError, which is a NotTextError if reading meets bytes that cannot be decoded.
    """
    with opener(path, "rb") as data:
        shown = json.detect_encoding(data.peek(4))
        encoding = encoding if encoding and shown == "utf-8" else shown
        try:
            with io.TextIOWrapper(data, encoding, newline=newline) as text:
                yield text
        except UnicodeDecodeError:
            raise NotTextError.of(path, encoding.removesuffix("-sig").upper()) from None

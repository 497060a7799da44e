"""A list that keeps its last item in memory, and the others in a temporary file."""

import contextlib
import pickle
from collections.abc import Iterator
from typing import IO

from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage.temporary import temporary_file_of


class Spool[Item]:
    """The file has no name, so it disappears however the process ends. Its errors are raised as HistoryError."""

    def __init__(self) -> None:
        self._file: IO[bytes] | None = None
        self._offsets = [0]  # of each item in the file, and of the file's end
        self._last: list[Item] = []

    def __len__(self) -> int:
        return len(self._offsets) - 1 + len(self._last)

    def append(self, item: Item) -> None:
        if self._last:
            with self._file_at(self._offsets[-1]) as file:
                pickle.dump(self._last[0], file, pickle.HIGHEST_PROTOCOL)
                file.flush()
                self._offsets.append(file.tell())
        self._last = [item]

    def __getitem__(self, number: int) -> Item:
        if number == len(self) - 1:
            return self._last[0]
        with self._file_at(self._offsets[number]) as file:
            item: Item = pickle.load(file)  # noqa: S301 - only this object writes the file
            return item

    def __iter__(self) -> Iterator[Item]:
        return map(self.__getitem__, range(len(self)))

    @contextlib.contextmanager
    def _file_at(self, offset: int) -> Iterator[IO[bytes]]:
        try:
            if self._file is None:
                self._file = temporary_file_of(self)
            self._file.seek(offset)
            yield self._file
        except OSError as error:
            raise HistoryError(
                f"cannot keep this long history in a temporary file: {error.strerror or error}; "
                "set TMPDIR to a folder with enough space, and run `swarmproof check` on it"
            ) from error

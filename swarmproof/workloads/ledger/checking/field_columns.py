"""Splits many recorded values (`entry_values.py`) into their fields, without making a string for each."""

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.run_events import Ints
from swarmproof.records.histories.entry_values import DIGEST_CHARS
from swarmproof.records.histories.operations import HistoryError

#: It follows each value: a field without a name and without a token.
_END: Final = "\t\t\t"
#: They keep the first 0 to 8 bytes of a word.
_MASKS: Final = np.array([(1 << 8 * size) - 1 for size in range(9)], np.uint64)
#: Any odd number with irregular bits would do.
_MIXER: Final = np.uint64(0x9E3779B97F4A7C15)


def field_columns(values: NDArray[Any]) -> tuple[list[str], Ints, Ints, Ints]:
    """Return the distinct names and, for each field, the indexes of its value and its name, and its digest's hash.

    A hash has as many bits as a digest. Values may be None. Errors: HistoryError.
    """
    places = np.flatnonzero(values.astype(np.bool_))
    data = _END.join([*values[places].tolist(), " " * 8]).encode(errors="backslashreplace")
    tabs = np.flatnonzero(np.frombuffer(data, np.uint8) == ord("\t"))
    starts = np.append(0, tabs + 1)[:-1]
    sizes = tabs - starts
    is_end = sizes[1::2] == 0
    if len(tabs) % 2 or is_end.sum() != len(places):
        raise HistoryError("invalid ledger event: a value has a field without a token")
    fields = np.flatnonzero(~is_end)
    at = 2 * fields
    hashes = _hashes(data, starts[at], sizes[at])
    name = np.searchsorted(distinct := np.unique(hashes), hashes)
    examples = np.empty_like(distinct)
    examples[name] = at
    names = [data[starts[part] : tabs[part]].decode() for part in examples]
    digest = _hashes(data, starts[at + 1], np.minimum(sizes[at + 1], DIGEST_CHARS))
    return names, places[np.cumsum(is_end)[fields]], name, digest


def _hashes(data: bytes, starts: Ints, sizes: Ints) -> Ints:
    """Hash parts of `data`, which ends with 8 spare bytes."""
    words: NDArray[np.uint64] = np.ndarray(len(data) - 7, "<u8", data, strides=(1,))
    hashes = sizes.astype(np.uint64) * _MIXER
    for offset in range(0, sizes.max(initial=0), 8):
        done = np.minimum(sizes, offset)
        hashes ^= words[starts + done] & _MASKS[np.minimum(sizes - done, 8)]
        for _ in range(2):
            hashes *= _MIXER
            hashes ^= hashes >> np.uint64(32)
    return hashes.view(np.int64)

"""The encoding of latency.hlog, without the reference library, which test_hlog_readers.py needs."""

import base64
import sys
import zlib

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.records.measurements.hdr_encoding import decode, encode
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.hlog import to_hdr

#: What hdrhistogram 0.10.8 writes for these values and counts.
REFERENCE = "HISTFAAAAC94nJNpmSzMwMAgwAABzFCaEURcm7yEwf4DRICJsa6BcbdxAxA4LNzOxAQAyO8KIw=="
HISTOGRAM = Histogram.of(np.array([0, 2, 3, 5000, 3_600_000_000]), np.array([1, 63, 64, 2**33, 1]))


def unzipped(text: str) -> bytes:
    return zlib.decompress(base64.b64decode(text)[8:])


def zipped(plain: bytes) -> str:
    stream = zlib.compress(plain)
    return base64.b64encode(base64.b64decode(REFERENCE)[:4] + len(stream).to_bytes(4) + stream).decode()


def test_the_bytes_are_those_of_the_library() -> None:
    assert unzipped(encode(HISTOGRAM)) == unzipped(REFERENCE)
    assert decode(REFERENCE) == dict(zip(HISTOGRAM.indices, HISTOGRAM.counts, strict=True))


@given(st.integers(0, 2**32), st.integers(0, 300), st.integers(1, 54))
def test_counts_survive(seed: int, size: int, bits: int) -> None:
    random = np.random.default_rng(seed)
    indices, counts = np.cumsum(random.integers(1, 70, size)) - 1, random.integers(0, 2**bits, size)
    expected = {index: count for index, count in zip(indices, counts, strict=True) if count}
    assert decode(encode(Histogram(indices, counts))) == expected


def test_damage_is_refused() -> None:
    plain = unzipped(REFERENCE)
    damaged = [REFERENCE[:end] for end in range(0, len(REFERENCE), 4)]
    damaged += [zipped(plain[:end]) for end in range(len(plain))]
    damaged += [zipped(plain[:at] + b"\xff" + plain[at + 1 :]) for at in (*range(40), len(plain) - 1)]
    damaged += [encode(Histogram(HISTOGRAM.indices + 1, HISTOGRAM.counts)), zipped(plain + bytes(10**6))]
    for text in damaged:
        with pytest.raises(ValueError, match="the histogram"):
            decode(text)


def test_a_conversion_names_the_missing_library(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "hdrh.histogram", None)
    with pytest.raises(ModuleNotFoundError, match="pip install hdrhistogram"):
        to_hdr(HISTOGRAM)

"""The encoding of latency.hlog, without the reference library, which test_hlog_readers.py needs."""

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.records.measurements.hdr_encoding import encode
from swarmproof.records.measurements.histogram import Histogram
from tests.records.measurements.hlog_reading import decode, unzipped

#: What hdrhistogram 0.10.8 writes for these values and counts.
REFERENCE = "HISTFAAAAC94nJNpmSzMwMAgwAABzFCaEURcm7yEwf4DRICJsa6BcbdxAxA4LNzOxAQAyO8KIw=="
HISTOGRAM = Histogram.of(np.array([0, 2, 3, 5000, 3_600_000_000]), np.array([1, 63, 64, 2**33, 1]))


def test_the_bytes_are_those_of_the_library() -> None:
    assert unzipped(encode(HISTOGRAM)) == unzipped(REFERENCE)
    assert decode(REFERENCE) == dict(zip(HISTOGRAM.indices, HISTOGRAM.counts, strict=True))


@given(st.integers(0, 2**32), st.integers(0, 300), st.integers(1, 54))
def test_counts_survive(seed: int, size: int, bits: int) -> None:
    random = np.random.default_rng(seed)
    indices, counts = np.cumsum(random.integers(1, 70, size)) - 1, random.integers(0, 2**bits, size)
    expected = {index: count for index, count in zip(indices, counts, strict=True) if count}
    assert decode(encode(Histogram(indices, counts))) == expected

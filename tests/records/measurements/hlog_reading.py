"""Reads latency.hlog without the library hdrhistogram, which test_hlog_readers.py compares it with."""

import base64
import zlib
from collections import Counter, defaultdict

import numpy as np

from swarmproof.records.measurements.histogram import (
    HIGHEST_US,
    LOWEST_US,
    SIGNIFICANT_DIGITS,
    Histogram,
    highest_equivalent_us,
)

COOKIE_AND_LENGTH_BYTES = 8
HEADER_BYTES = 40


def new_hdr_histogram():
    """Return an empty histogram of the library, with our range and precision."""
    from hdrh.histogram import HdrHistogram

    return HdrHistogram(LOWEST_US, HIGHEST_US, SIGNIFICANT_DIGITS)


def unzipped(text):
    return zlib.decompress(base64.b64decode(text)[COOKIE_AND_LENGTH_BYTES:])


def decode(text):
    """Return the count of each used bucket. The counts are ZigZag LEB128 numbers, and -N is N empty buckets."""
    counts, index, number, shift = {}, 0, 0, 0
    for byte in unzipped(text)[HEADER_BYTES:]:
        number |= (byte & 0x7F) << shift
        shift += 7
        if byte <= 0x7F:
            count = (number >> 1) ^ -(number & 1)
            if count > 0:
                counts[index] = count
            index += max(1, -count)
            number = shift = 0
    return counts


def read_hlog(path):
    """Return the histogram of the whole log for each tag."""
    merged = defaultdict(Counter)
    for line in path.read_text(encoding="utf-8").splitlines():
        if line.startswith("Tag="):
            tag, _, _, _, payload = line.removeprefix("Tag=").split(",")
            merged[tag].update(decode(payload))
    columns = {tag: np.array(sorted(buckets.items())).T for tag, buckets in merged.items()}
    return {tag: Histogram.of(highest_equivalent_us(indices), counts) for tag, (indices, counts) in columns.items()}

"""Feeds bytes to the reader of responses."""

from itertools import pairwise
from typing import Any

from swarmproof.users.http.messages.reader import HttpReader

MOST = 10_000


def length(body: bytes) -> bytes:
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + body


def reader(*calls: Any) -> HttpReader:
    made = HttpReader(MOST)
    made.pending = dict(enumerate(calls))
    return made


def read(made: HttpReader, data: bytes, cuts: list[int]) -> list[Any]:
    answers: list[Any] = []
    edges = [0, *sorted(cut % (len(data) + 1) for cut in cuts), len(data)]
    for start, end in pairwise(edges):
        if start < end:
            found = made.receive_data(data[start:end])
            answers += found
            for _ in range(min(len(found), len(made.pending))):  # as the connection does with each batch
                made.pending.pop(next(iter(made.pending)))
    return answers

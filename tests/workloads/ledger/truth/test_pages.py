"""Simulated lists of every length: a page is never accused, and the length of a damaged list does not matter."""

import json
import random
from types import SimpleNamespace

import pytest
import requests

from swarmproof.workloads.ledger.readers import reading
from swarmproof.workloads.ledger.readers.read_pages import Sample
from swarmproof.workloads.ledger.readers.read_writes import Write
from tests.support.truth.renaming import Renaming
from tests.workloads.reading.readers import SECOND, reader_with

TOTAL = 60
SIZES = (10, 24, 25)
STEP_NS = SECOND // 4


def writes_of(count, *, users=1):
    """In the order in which they are stored. Those of several users are acknowledged in another."""
    rng = random.Random(count)
    return [
        Write(f"{rng.getrandbits(60):x}", None, "ok", (at + rng.randrange(users)) * STEP_NS + 9, None, at * STEP_NS + 1)
        for at in range(count)
    ]


def is_accused(writes, listed, *, sampled=(), faults_ns=(), restarts=(), responses=(), **options):
    """`listed(refs)` is what the reader returns once these refs were written."""
    refs = [write.ref for write in writes]

    def read(client):
        for number, (document, headers) in enumerate(responses):
            client.last_response = response = requests.Response()
            response.url, response.status_code = f"http://shop/orders?at={number}", 200
            response._content, response.headers = json.dumps(document).encode(), response.headers.__class__(headers)
            client.trace.add(response, is_streamed=False)
        return listed(refs)

    reader = reader_with(read=read, **options)
    reader.samples = [Sample(count * STEP_NS, len(listed(refs[:count])), listed(refs[:count])) for count in sampled]
    final, recorded = reading.FinalRead(reader, writes, None, faults_ns, restarts=restarts), []
    final.poll()
    reader.is_proved = True
    final.record(SimpleNamespace(end_read=lambda _number, _found, how, **_: recorded.append(how)), 0)
    return not recorded[0].doubt


PAGES = {
    "oldest": lambda refs, size: refs[:size],
    "newest": lambda refs, size: refs[-size:],
    "newest first": lambda refs, size: refs[::-1][:size],
    "by key": lambda refs, size: sorted(refs)[:size],
    "by key, descending": lambda refs, size: sorted(refs)[::-1][:size],
    "by another column": lambda refs, size: sorted(refs, key=lambda ref: ref[::-1])[:size],
}


@pytest.mark.parametrize("users", [1, 4])
@pytest.mark.parametrize("page", PAGES)
def test_a_page_of_any_size_is_not_accused(page, users):
    writes = writes_of(TOTAL, users=users)
    for size in range(1, TOTAL):
        assert not is_accused(writes, lambda refs, size=size: PAGES[page](refs, size), sampled=(1, 5, 17, 26, 37)), size


@pytest.mark.parametrize("left", SIZES)
def test_a_loss_is_accused_whatever_it_leaves(left):
    def wiped(refs):
        return refs[8:] or refs

    writes = writes_of(left + 8)
    assert is_accused(writes, lambda refs: refs[:16:2] + refs[16:])
    assert is_accused(writes, wiped, faults_ns=[8 * STEP_NS])
    assert is_accused(writes, wiped, sampled=[9])
    assert is_accused(writes, wiped, complete=True)
    assert not is_accused(writes, wiped)
    assert is_accused(writes, lambda refs: refs[:left][::-1])
    assert is_accused(writes_of(left + 2), lambda refs: refs[:left], faults_ns=[(left + 2) * STEP_NS])


def test_a_long_list_may_be_wiped_at_any_moment_of_a_rollout():
    for last, expected in ((120, True), (90, False)):
        restarts = [(80 * STEP_NS, last * STEP_NS)]
        assert is_accused(writes_of(1200), lambda refs: refs[100:], restarts=restarts) == expected


@pytest.mark.parametrize("size", SIZES)
def test_the_names_in_a_response_do_not_matter(size):
    rename, rows, writes = Renaming(["rows", "total", "next"], size).members, [0] * size, writes_of(TOTAL)

    def accuses(*documents, headers=(), **more):
        responses = [(rename(document), headers) for document in documents]
        length = sum(len(document["rows"]) for document in documents)
        return is_accused(writes, lambda refs: refs[:length], responses=responses, **more)

    at_cut = {"faults_ns": [size * STEP_NS]}
    assert accuses({"rows": rows, "total": size}, **at_cut)
    assert not accuses({"rows": rows, "total": TOTAL}, **at_cut)
    assert not accuses({"rows": rows}, headers={"Link": '</more>; rel="next"'}, **at_cut)
    assert not accuses({"rows": rows, "total": size})  # it may count the rows of the page
    assert accuses({"rows": rows}, headers={"Content-Range": f"items 0-{size - 1}/{size}"})
    assert accuses({"rows": rows}, {"rows": []})
    assert accuses({"rows": rows, "next": "b"}, {"rows": rows, "next": None})
    assert not accuses({"rows": rows, "next": "b"}, {"rows": rows, "next": "c"})

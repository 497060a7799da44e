"""Samplers take their share of our requests, and any process recognizes our ids."""

import random
from functools import reduce
from operator import xor

import pytest

from swarmproof.client.connections.request_ids import IdSpace
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.ids import Match, owner, url_tag
from swarmproof.users.http.messages.encoder import Encoder
from swarmproof.users.http.messages.urls import parse_base

COUNT = 4_000


def as_fraction(digits):
    return int(digits, 16) / 16 ** len(digits)


def by_words(digits):
    return reduce(xor, (int(digits[at : at + 8], 16) for at in range(0, 32, 8))) / 2**32


#: A header, and the number from 0 to 1 that a sampler compares with its rate.
SAMPLERS = {
    "Envoy": ("X-Request-Id", lambda digits: int(digits[:8], 16) % 10_000 / 10_000),
    "first half": ("traceparent", lambda digits: as_fraction(digits[:16])),
    "first half, little-endian": ("traceparent", lambda digits: as_fraction(bytes.fromhex(digits[:16])[::-1].hex())),
    "second half": ("traceparent", lambda digits: as_fraction(digits[16:])),
    "last 56 bits": ("traceparent", lambda digits: as_fraction(digits[18:])),
    "all words": ("traceparent", by_words),
}


def sent_value(header, request_id):
    """The header's value, which is the same from a task and from the engine."""
    encoder = Encoder(parse_base("http://127.0.0.1"), (), header, False)
    template = encoder.template("GET", "/a?b")
    request = encoder.write(template, b"", Cookies(), request_id)
    assert encoder.form(template).write(b"", request_id) == request
    return request.decode().split(f"{header}: ")[1].strip()


@pytest.mark.parametrize("per_connection", [1, COUNT])
@pytest.mark.parametrize("sampler", SAMPLERS)
def test_a_sampler_takes_its_share(sampler, per_connection):
    header, draw = SAMPLERS[sampler]
    space = IdSpace()
    space._start = random.Random(1).getrandbits(64)
    starts = [space.new_lane()[1] for _ in range(COUNT // per_connection)]
    numbers = [(start + space.step * (count + 1)) & space.mask for start in starts for count in range(per_connection)]
    ids = [sent_value(header, number).removeprefix("00-")[:32] for number in numbers]
    assert len(set(ids)) == COUNT
    for rate in (0.01, 0.1, 0.5, 0.9):
        share = sum(draw(digits) < rate for digits in ids) / COUNT
        assert share == pytest.approx(rate, abs=4 * (rate * (1 - rate) / COUNT) ** 0.5)


@pytest.mark.parametrize("header", ["X-Request-Id", "traceparent"])
def test_an_id_names_its_request_and_its_url(header):
    value = sent_value(header, 0x0123456789ABCDEF)
    # A server may answer with its own span, or put something around the id.
    for echoed in (value, value.replace("73776d70726f0001", "5" * 16), f"edge-{value},17"):
        found = [owner([(header, echoed)], (), url_tag(target)) for target in (b"/a?b", b"/a?c", b"/c")]
        assert found == [("0123456789abcdef", match) for match in (Match.URL, Match.PATH, Match.NONE)]


def test_random_ids_are_not_ours():
    draw = random.Random(1).getrandbits
    values = [form % draw(128) for form in ("%032x", "00-%032x-0123456789abcdef-01") for _ in range(1_000)]
    assert {owner([("traceparent", value)], (), b"0000") for value in values} == {("", Match.NONE)}

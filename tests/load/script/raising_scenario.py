"""Lines answered in capitals (`tests.users.line_scenario`), by users whose own code raises where RAISES says."""

import os
from collections.abc import Sequence

from locust import task
from locust.env import Environment

from swarmproof.protocols.calls.messages import Reply
from tests.users.line_scenario import LineCodec, LineUser

RAISES = os.environ["RAISES"]


def raise_in(place: str) -> None:
    if place == RAISES:
        raise KeyboardError(f"in {place}")
    assert f"assert in {place}" != RAISES, "not what was asked for"


class KeyboardError(Exception):
    """A mistake of whoever wrote this."""


class RaisingCodec(LineCodec):
    def encode(self, request_id: int, payload: bytes) -> bytes:
        raise_in("encode")
        return super().encode(request_id, payload)

    def receive_data(self, data: bytes) -> Sequence[Reply]:
        raise_in("receive_data")
        return super().receive_data(data)


class RaisingUser(LineUser):
    codec = RaisingCodec
    request_name = "capitals"

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        raise_in("__init__")

    def on_start(self) -> None:
        raise_in("on_start")

    def on_stop(self) -> None:
        raise_in("on_stop")

    def next_payload(self) -> bytes:
        return b"hello"

    def check(self, sent: bytes, received: bytes) -> str:
        raise_in("check")
        return super().check(sent, received)

    @task
    def more(self) -> None:
        self.client.request(b"more", name="capitals")
        raise_in("task")


LineUser.abstract = True

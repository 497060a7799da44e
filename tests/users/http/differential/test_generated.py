"""The same generated scripts on Locust's FastHttpUser and ours: requests, responses, events and counts agree.

Ours runs them over HTTP/1.1 and over HTTP/2.
"""

from collections.abc import Iterator
from typing import Any

import locust
import pytest

from swarmproof.users.http import FastHttpUser
from tests.users.http.differential.http2_server import Http2RecordingServer
from tests.users.http.differential.running import run, script_names
from tests.users.http.differential.scripts import generate
from tests.users.http.differential.server import RecordingServer, Seen

# Row "`response.error`".
ERRORS = {"BadStatus": "LocustBadStatusCode", "TooManyRedirects": "RetriesExceeded"}
FRAMING = ("connection", "transfer-encoding", "x-request-id")


def comparable_request(seen: Seen) -> Seen:
    # Row "added headers".
    added = {"user-agent": "python/", "x-request-id": "73776d70726f"}
    headers = {
        name: values for name, values in seen.headers.items() if not (name in added and added[name] in values[0])
    }
    return seen._replace(headers=headers)


def comparable_event(event: dict[str, Any], step: str) -> dict[str, Any]:
    error = type(event["exception"]).__name__
    return event | {
        "exception": ERRORS.get(error, error),
        "response": event["response"].status_code,
        "response_time": event["response_time"] > 0,
        "start_time": event["start_time"] > 1e9,
        "url": None if "params=" in step else event["url"],  # row "`response.url`"
    }


class Http2User(FastHttpUser):
    abstract = True
    http2 = True


def without_framing(value: Any, port: int) -> Any:
    """Remove the server's port, and what HTTP/2 lacks: the case of header names and the headers of a connection."""
    if isinstance(value, list | tuple):
        if len(value) == 2 and str(value[0]).lower() in FRAMING:
            return FRAMING
        is_field = type(value) is tuple and len(value) == 2 and isinstance(value[0], str)
        parts = [value[0].lower(), value[1]] if is_field else value
        return [part for one in parts if (part := without_framing(one, port)) is not FRAMING]
    if isinstance(value, dict):
        return {
            repr(without_framing(key, port)): without_framing(one, port)
            for key, one in value.items()
            if key not in FRAMING
        }
    return value.replace(f":{port}", ":PORT") if isinstance(value, str) else value


def observe(base: type, server: RecordingServer, seed: int) -> Iterator[dict[str, Any]]:
    settings, steps = generate(seed)
    # Without a listener our class counts successes by another route.
    with script_names(base, server, settings, listens=seed % 3 > 0) as names:
        for step in steps:
            values = run(step, names)
            yield {
                "values": [ERRORS.get(one, one) if isinstance(one, str) else one for one in values],
                "requests": [comparable_request(one) for one in server.seen],
                "events": [comparable_event(one, step) for one in names["events"]],
                "counts": names["counts"](),
            }
            server.seen.clear()
            names["events"].clear()


@pytest.mark.extended
@pytest.mark.parametrize(
    "seeds",
    [
        range(20),
        pytest.param(range(20, 100), marks=pytest.mark.extended),
    ],
    ids=str,
)
def test_generated_scripts_behave_alike(seeds: range) -> None:
    requests = 0
    with RecordingServer() as server, Http2RecordingServer() as http2_server:
        for seed in seeds:
            settings, steps = generate(seed)
            theirs, ours = (list(observe(base, server, seed)) for base in (locust.FastHttpUser, FastHttpUser))
            over_http2 = list(observe(Http2User, http2_server, seed))
            for step, expected, found, second in zip(steps, theirs, ours, over_http2, strict=True):
                assert found == expected, f"seed {seed}, {settings}:\n{step}"
                assert without_framing(second, http2_server.server_port) == without_framing(
                    expected, server.server_port
                ), f"seed {seed}, {settings}:\n{step}"
                requests += len(found["requests"])
    assert requests > 10 * len(seeds)

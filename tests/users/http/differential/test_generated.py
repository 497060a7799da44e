"""The same generated scripts on Locust's FastHttpUser and ours: requests, responses, events and counts agree."""

from collections.abc import Iterator
from typing import Any

import locust
import pytest

from swarmproof.users.http import FastHttpUser
from tests.users.http.differential.running import run, script_names
from tests.users.http.differential.scripts import generate
from tests.users.http.differential.server import RecordingServer, Seen

# Row "`response.error`".
ERRORS = {"BadStatus": "LocustBadStatusCode", "TooManyRedirects": "RetriesExceeded"}


def comparable_request(seen: Seen) -> Seen:
    # Row "added headers".
    added = {"user-agent": "python/", "x-request-id": "73776d70726f"}
    headers = {name: values for name, values in seen.headers.items() if not values[0].startswith(added.get(name, ()))}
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


@pytest.mark.parametrize(
    "seeds",
    [
        range(20),
        pytest.param(range(20, 100), marks=pytest.mark.extended),
        pytest.param(range(100, 700), marks=pytest.mark.soak),
    ],
    ids=str,
)
def test_generated_scripts_behave_alike(seeds: range) -> None:
    requests = 0
    with RecordingServer() as server:
        for seed in seeds:
            settings, steps = generate(seed)
            theirs, ours = (list(observe(base, server, seed)) for base in (locust.FastHttpUser, FastHttpUser))
            for step, expected, found in zip(steps, theirs, ours, strict=True):
                assert found == expected, f"seed {seed}, {settings}:\n{step}"
                requests += len(found["requests"])
    assert requests > 10 * len(seeds)

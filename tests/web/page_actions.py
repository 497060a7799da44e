"""Acts on the web UI in a browser, and reads it."""

import json
import urllib.error
import urllib.request
from typing import Any

#: How long tests wait for the web UI.
WITHIN_S = 60.0


def act(address: str, body: object, **headers: str) -> tuple[int, dict[str, str]]:
    request = urllib.request.Request(
        f"{address}/swarmproof/act",
        json.dumps(body).encode(),
        {"Content-Type": "application/json", "X-Swarmproof": "1", **headers},
    )
    try:
        with urllib.request.urlopen(request, timeout=60) as reply:
            return reply.status, json.load(reply)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def live(address: str) -> dict[str, Any]:
    with urllib.request.urlopen(f"{address}/swarmproof/live", timeout=30) as reply:
        data: dict[str, Any] = json.load(reply)
        return data


def answers(address: str) -> bool:
    try:
        with urllib.request.urlopen(address, timeout=5):
            return True
    except OSError:
        return False

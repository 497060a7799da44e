"""Finds out whether the application accepts writes that overlap. Some refuse the second, as many do on SQLite."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Barrier, BrokenBarrierError
from typing import Any, Final

from swarmproof.commands.new.api.discovery import Discovery, Found
from swarmproof.commands.new.api.pacing import WRITERS
from swarmproof.commands.new.api.session import OwnSession
from swarmproof.workloads.resources.api import Api, Exchange
from swarmproof.workloads.resources.documents import token, with_value
from swarmproof.workloads.resources.routes import Routes

#: A round takes four requests for each writer, and tries as many resources.
_MAX_ROUNDS: Final = 4
_REFUSALS: Final = (0, 409, 423, 429)


def overlap_failure(discovery: Discovery, session: OwnSession, prefix: str) -> str:
    """Have several writers create, update and delete an object each. Return the first failure, or ""."""
    proved = [one for one in discovery.proved.values() if "delete" in one.proof.operations]
    rounds = min(max(len(proved) // WRITERS, 1), _MAX_ROUNDS) if proved else 0
    for first in range(0, rounds * WRITERS, WRITERS):
        session.raise_interrupt()
        chosen = [proved[(first + at) % len(proved)] for at in range(WRITERS)]
        sessions, barrier = [session.sibling() for _ in chosen], Barrier(WRITERS)
        requests = list(map(discovery.new_request, chosen))
        try:
            with ThreadPoolExecutor(WRITERS) as pool:
                writers = [
                    pool.submit(_write, found, *request, own, prefix, barrier)
                    for found, request, own in zip(chosen, requests, sessions, strict=True)
                ]
        finally:
            for own in sessions:
                session.adopt(own)
        for reply in (reply for writer in writers for reply in writer.result()):
            if reply.status >= 500 or reply.status in _REFUSALS:
                return str(reply)
    return ""


def _write(  # noqa: PLR0917
    found: Found, values: dict[str, Any], body: Any, session: OwnSession, prefix: str, barrier: Barrier
) -> Sequence[Exchange]:
    one, proof, api = found.candidate, found.proof, Api(session, session.origin + prefix)
    routes = Routes(one.item, f"{one.method} {one.create}", found.ids or "id")

    def together(method: str, path: str, sent: Any = None) -> Exchange:
        with suppress(BrokenBarrierError):  # another writer has ended
            barrier.wait()
        return api.send(method, path, sent)

    try:
        replies = [together(one.method, routes.create_path(values), body)]
        if not replies[0].ok or (assigned := routes.assigned_in(replies[0].document)) is None:
            return replies
        replies.append(api.send("GET", path := routes.item_path(values | assigned)))
        if not session.is_latest(prefix + path):
            return replies
        if proof.update:
            change = with_value(body if proof.update == "PUT" else {}, proof.fields[0], token())
            replies.append(together(proof.update, path, change))
        return [*replies, together("DELETE", path)]
    finally:
        barrier.abort()

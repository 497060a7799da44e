"""Finds out whether the application accepts writes that overlap. Some refuse the second, as many do on SQLite."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Barrier, BrokenBarrierError
from typing import Final

from swarmproof.commands.new.api.description import Unusable
from swarmproof.commands.new.api.discovery import Discovery
from swarmproof.commands.new.api.pacing import WRITERS
from swarmproof.commands.new.api.recipe import Found
from swarmproof.commands.new.api.session import OwnApi, OwnSession
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import DELETE

#: A round takes three requests and the updates for each writer, and tries as many resources.
_MAX_ROUNDS: Final = 4
_UPDATES: Final = 4
_REFUSALS: Final = (0, 409, 423, 429)


def overlap_failure(discovery: Discovery, session: OwnSession) -> str:
    """Have several writers create, update and delete an object each. Return the first failure, or ""."""
    proved = [found for found in discovery.proved if DELETE in found.proof.operations]
    proved = [found for found in proved if _can_be_written(found, discovery, session)]
    rounds = min(max(len(proved) // WRITERS, 1), _MAX_ROUNDS) if proved else 0
    for first in range(0, rounds * WRITERS, WRITERS):
        session.raise_interrupt()
        chosen = [proved[(first + at) % len(proved)] for at in range(WRITERS)]
        if not all(session.may_create(found.recipe.routes) for found in chosen):
            break
        siblings, barrier = [session.sibling() for _ in chosen], Barrier(WRITERS)
        objects = [discovery.objects(found.recipe, sibling) for found, sibling in zip(chosen, siblings, strict=True)]
        try:
            with ThreadPoolExecutor(WRITERS) as pool:
                writes = list(pool.map(_write, chosen, objects, [barrier] * WRITERS))
        finally:
            for sibling in siblings:
                session.adopt(sibling)
        discovery.dismiss_failed_creates()
        for reply in (reply for replies in writes for reply in replies):
            if reply.status >= 500 or reply.status in _REFUSALS:
                return str(reply)
    return ""


def _can_be_written(found: Found, discovery: Discovery, session: OwnSession) -> bool:
    """A leftover of its kind rules that out, and so does one that prevents a new parent."""
    try:
        return session.may_create(discovery.objects(found.recipe).routes)
    except Unusable:
        return False


def _write(found: Found, objects: Objects, barrier: Barrier) -> Sequence[Exchange]:
    def wait_for_others() -> None:
        with suppress(BrokenBarrierError):  # another writer has ended
            barrier.wait()

    fields = [field for field in found.recipe.fields if field.name in found.proof.fields]
    try:
        wait_for_others()
        subject = objects.create()
        wait_for_others()
        for turn in range(_UPDATES):
            if fields and (update := objects.routes.update):  # as the load sends it
                sent = fields if update.is_whole else [fields[turn % len(fields)]]
                objects.api.exchange(
                    subject.edits.request(update, {field: field.after(None, turn + 1) for field in sent})
                )
        wait_for_others()
        objects.delete(subject.path)
    except Unproved:  # its exchanges show why
        pass
    finally:
        barrier.abort()
    assert isinstance(objects.api, OwnApi)
    return objects.api.exchanges

"""A call that its caller has given up leaves no exception behind, however the client library reacts to that."""

import asyncio
import gc
import threading

import gevent
import pytest

from swarmproof.systems.nats.connection import NatsSession
from swarmproof.targets.stores.store import Node
from swarmproof.users.store.asyncio_loop import AsyncioThread


async def request_that_fails_when_cancelled(began, reported):
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))
    began.set()
    try:
        await asyncio.Future()
    except asyncio.CancelledError:
        raise TimeoutError from None


async def collect_other_tasks():
    while len(asyncio.all_tasks()) > 1:
        await asyncio.sleep(0)
    await asyncio.sleep(0)  # their callbacks
    gc.collect()


def test_a_stopped_user_leaves_no_exception():
    thread, began, reported = AsyncioThread(), threading.Event(), []
    user = gevent.spawn(thread.wait_for, request_that_fails_when_cancelled(began, reported))
    gevent.sleep(0)
    assert began.wait(10)
    user.kill()
    del user
    thread.wait_for(collect_other_tasks())
    assert reported == []


@pytest.mark.further
def test_a_cancelled_nats_request_leaves_no_exception():
    began, reported = asyncio.Event(), []

    async def cancel_a_request():
        session = NatsSession(Node(1, "127.0.0.1", 1))
        call = asyncio.ensure_future(session.permitted(request_that_fails_when_cancelled(began, reported)))
        await began.wait()
        call.cancel()
        del call
        await collect_other_tasks()

    asyncio.run(cancel_a_request())
    assert reported == []


def test_a_caller_that_still_waits_gets_the_exception():
    async def fail():
        raise TimeoutError

    with pytest.raises(TimeoutError):
        AsyncioThread().wait_for(fail())

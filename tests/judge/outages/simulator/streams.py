"""Streamed responses, recorded by the product's `StreamLife`."""

from collections.abc import Generator
from contextlib import AbstractContextManager
from types import SimpleNamespace
from unittest import mock

from swarmproof.load.tracking import stream_life
from swarmproof.records.measurements.metrics import MetricRecorder
from tests.judge.outages.simulator.scenario import EVENT, STREAM
from tests.judge.outages.simulator.server import REJECTION_S, Entry, RunningServer
from tests.judge.outages.simulator.user import User
from tests.judge.outages.simulator.world import World

#: The shortest and the longest gap between two events, as multiples of `Server.event_s`.
EVENT_GAPS = 0.8, 1.2


def recording_streams(world: World) -> AbstractContextManager:
    """`StreamLife` uses the process's recorder, clock and greenlet. Give it those of the world."""
    streams = type(stream_life.streams)()
    world.gather = streams.parts
    return mock.patch.multiple(
        stream_life,
        recorder=SimpleNamespace(latency=world.recorder, evidence=world.evidence, metrics=MetricRecorder(bool)),
        streams=streams,
        monotonic_ns=lambda: world.ns(world.now_s),
        greenlet_state=lambda _: SimpleNamespace(),
        note_loss=lambda *_: None,
    )


def read_stream(user: User, server: RunningServer, head: Entry, timeout_s: float) -> Generator[float, None, bool]:
    """Read the events that follow a head. Return whether the stream ended properly."""
    world, settings, head_ns = user.world, server.settings, user.now_ns
    life = user.stream = stream_life.StreamLife(STREAM, world.ns(head.sent_s), head_ns, user.service)
    life.expect_events()
    life.is_awaited = True
    received, data_s = 0, user.now_s
    while received < settings.events:
        due_s = user.now_s + settings.event_s * world.rng.uniform(*EVENT_GAPS)
        crash = server.next_crash(head.sent_s, due_s)
        yield max(crash.begin_s - user.now_s, 0) + REJECTION_S if crash else due_s - user.now_s
        if user.ending:
            return False
        if crash:
            server.accepts(head.session, EVENT, user.now_s)  # the log shows the event that was lost
        if crash or server.breaks_off(head.session, EVENT, user.now_s):
            break
        is_event = server.pushes(head.session, EVENT, user.now_s)
        if is_event or server.sends_heartbeat(head.session, EVENT, user.now_s):
            received, data_s = received + is_event, user.now_s
            life.progress(user.now_ns)
            (life.event if is_event else life.heartbeat)(user.now_ns)
        elif user.now_s - data_s >= timeout_s:
            break
    else:
        life.is_awaited = False
        life.complete(user.now_ns)
        life.end_events()
        return True
    life.cut()
    user.fail_afterwards(STREAM, head_ns)
    return False

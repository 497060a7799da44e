"""What the supervisor finds when it checks real processes at the end of a test."""

import signal

import pytest

from swarmproof.records.run.service_kinds import EXIT, UNHEALTHY_AT_END
from swarmproof.supervisor.watch.service_watch import ServiceWatch
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.support.processes import wait_until


@pytest.fixture
def watched(tmp_path):
    guard = Guard()
    context = Context(guard, tmp_path, lambda process, text: watch.note_exit(process, text, follows_fault=False))
    target = CommandTarget("sleep 600", context, name="app", ready="running", ready_within_s=0.1)
    watch = ServiceWatch([target], ["unhealthy{app}"])  # with it, a failed probe is not repeated
    try:
        target.start()
        yield watch, target.members[0]
    finally:
        target.stop()
        guard.close()


def kinds(watch):
    watch.end_load()
    watch.check_all({}, 0, 0.0)
    return [one.kind for one in watch.observations()]


def test_a_process_that_was_killed_and_restarted_on_purpose_is_fine(watched):
    watch, member = watched
    member.process.kill()
    member.start()
    assert kinds(watch) == []


def test_a_process_that_nobody_restarted_is_missing(watched):
    watch, member = watched
    member.process.kill()
    assert kinds(watch) == [EXIT]


@pytest.mark.further
def test_a_process_that_is_still_paused_is_unhealthy(watched):
    watch, member = watched
    member.process.pause()
    wait_until(member.process.is_stopped_by_kernel, "the pause")
    assert kinds(watch) == [UNHEALTHY_AT_END]


@pytest.mark.further
def test_a_crash_counts_once_in_each_test_while_the_process_is_down(watched):
    watch, member = watched
    member.process.signal(signal.SIGUSR1)
    wait_until(watch.observations, "the report of the exit")
    assert kinds(watch) == kinds(watch.next_test()) == [EXIT]
    member.start()
    assert kinds(watch.next_test()) == []

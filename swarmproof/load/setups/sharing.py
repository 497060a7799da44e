"""Sends the setups' values to the workers.

They are attached to each spawn job of a worker until it confirms them. So it has them before its `test_start`, even if
it joins late or a message is lost. They are not among Locust's options, which the web UI shows and every job repeats.
"""

import secrets
from typing import TYPE_CHECKING, Any, Final

from swarmproof.load.locust_adapter.channel.spawn_jobs import before_spawn_jobs, extend_spawn_jobs
from swarmproof.load.locust_adapter.membership.heartbeats import outwait_blocked_master
from swarmproof.load.locust_adapter.membership.start_gate import skip_test
from swarmproof.load.setups.registry import SETUPS

if TYPE_CHECKING:
    from locust.runners import Runner

#: The entry of a spawn job, and the type of the confirmation.
_VALUES: Final = "swarmproof_setup_values"


class ValueSender:
    """The master's side."""

    def __init__(self, runner: Runner) -> None:
        self._begin_test()
        SETUPS.before.append(self._begin_test)
        runner.register_message(_VALUES, self._on_confirmed)
        extend_spawn_jobs(self._entries_for)

    def _begin_test(self, **_: Any) -> None:
        self._test = secrets.token_hex(8)
        self._confirmed: set[str] = set()

    def _entries_for(self, worker: str) -> dict[str, Any]:
        return {} if worker in self._confirmed else {_VALUES: [self._test, SETUPS.encoded]}

    def _on_confirmed(self, msg: Any, **_: Any) -> None:
        if msg.data == self._test:
            self._confirmed.add(msg.node_id)


class ValueReceiver:
    """A worker's side."""

    def __init__(self, runner: Runner) -> None:
        self._runner, self._test = runner, ""
        before_spawn_jobs.append(self._on_job)
        skip_test(runner)  # in case it is told to quit before its first job
        outwait_blocked_master(runner)  # a setup may use a database driver that never yields

    def _on_job(self, job: dict[str, Any]) -> None:
        if _VALUES in job:
            test, encoded = job.pop(_VALUES)
            self._runner.send_message(_VALUES, test)
            if test != self._test:
                self._test = test
                SETUPS.replace(encoded)

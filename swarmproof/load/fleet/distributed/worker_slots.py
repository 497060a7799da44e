"""A worker's side of `placement.py`: it reports the users that have ended, and leaves their slots empty."""

import contextlib
from collections import Counter
from typing import Any, Final, NotRequired, TypedDict

import gevent
from locust.env import Environment
from locust.exception import RPCError

from swarmproof.load.locust_adapter.membership.dispatch import StartUsers, around_spawn_jobs
from swarmproof.load.locust_adapter.runners import worker_of
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.script.user_census import UserCensus

#: Worker to master: a `SlotReport`, as soon as users have ended. It is also under this key in each of Locust's reports.
SLOTS: Final = "swarmproof_slots"
#: Limits the messages of a worker whose users end one after another.
_NOTICE_EVERY_S: Final = 0.1


class SlotReport(TypedDict):
    #: As in the `RunSettings` of the worker's last job.
    job: int
    ramp_step: int
    #: By class, the users that have ended by themselves since that step.
    ended: dict[str, int]
    #: Only from a worker that is leaving: by class, the users that no other worker may replace yet.
    remaining: NotRequired[dict[str, int]]


class WorkerSlots:
    """Create it at `init`, and call `start` for each recorded test."""

    def __init__(self, environment: Environment, census: UserCensus) -> None:
        self._environment, self._runner, self._census = environment, worker_of(environment), census
        self._is_active = self._was_move = self._has_news = False
        self._settings = RunSettings()
        self._ended: Counter[str] = Counter()
        self._notifier: Any = None
        self._remaining: dict[str, int] | None = None
        census.on_end = self._on_end
        around_spawn_jobs(self._runner, self._run_job)
        environment.events.report_to_master.add_listener(self._on_report)
        environment.events.test_stopping.add_listener(self._stop)

    def start(self) -> None:
        self._is_active = bool(RunSettings.of(self._environment.parsed_options).ramp_step)
        self._settings, self._ended, self._was_move = RunSettings(), Counter(), False

    def leave(self, *, at_once: bool) -> None:
        """Give up each slot when its user has stopped, or all of them `at_once`."""
        self._runner.greenlet.spawn(self._report_remaining, at_once)

    def _report_remaining(self, at_once: bool) -> None:
        while self._is_active:
            remaining = {} if at_once else dict(+Counter(self._runner.user_classes_count))
            if remaining != self._remaining:
                self._remaining, self._has_news = remaining, True
                self._notify()
            gevent.sleep(_NOTICE_EVERY_S)

    def _stop(self, **_: Any) -> None:
        self._notify()
        self._is_active = False

    def _run_job(self, start_users: StartUsers, slots: dict[str, int]) -> None:
        if not self._is_active:
            start_users(slots)
            return
        settings = RunSettings.of(self._environment.parsed_options)
        is_move, was_move = settings.ramp_step == self._settings.ramp_step, self._was_move
        self._settings, self._was_move = settings, is_move
        if not is_move:
            self._ended.clear()
        if is_move or was_move:
            # Locust would count the users that an earlier job is still stopping, and start too few.
            self._runner.stop_users(self._census.surplus())
        if is_move:
            self._ended += self._census.unnoticed_ends()
        empty = self._ended & Counter(slots)
        self._census.keep_ended(empty + Counter(settings.inherited_users.get(self._runner.client_id, {})))
        start_users({name: count - empty[name] for name, count in slots.items()})

    def _on_end(self, class_name: str) -> None:
        if self._is_active:
            self._ended[class_name] += 1
            self._has_news = True
            self._notifier = self._notifier or self._runner.greenlet.spawn(self._notify_while_users_end)

    def _notify_while_users_end(self) -> None:
        while self._has_news:
            self._notify()
            gevent.sleep(_NOTICE_EVERY_S)

    def _notify(self, **_: Any) -> None:
        if self._has_news:
            self._has_news = False
            with contextlib.suppress(RPCError):  # the next report repeats it
                self._runner.send_message(SLOTS, dict(self._report()))

    def _on_report(self, data: dict[str, Any], **_: Any) -> None:
        if self._is_active and self._settings.job:
            data[SLOTS] = self._report()

    def _report(self) -> SlotReport:
        report = SlotReport(job=self._settings.job, ramp_step=self._settings.ramp_step, ended=dict(self._ended))
        if self._remaining is not None:
            report["remaining"] = self._remaining
        return report

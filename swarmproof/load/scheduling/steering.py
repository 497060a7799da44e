"""Carries out the orders with which `swarmproof capacity` changes a running load, in a master or local runner.

run.json is kept up to date, so that the run reads as if its stages, or a load shape, had been planned.
"""

from collections.abc import Callable
from time import monotonic_ns
from typing import Final

import gevent
from locust.env import Environment
from locust.runners import STATE_RUNNING

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.scheduling.coordinator import Coordinator
from swarmproof.load.scheduling.executor import wait_until
from swarmproof.records.loads.profile import COMMON, LoadProfile
from swarmproof.records.loads.steering import SteeringFiles, SteeringOrder, SteeringReply
from swarmproof.records.rates import show_stages
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import update_load_info
from swarmproof.records.run_directory import RunDirectory

_LOOK_EVERY_S: Final = 0.05


class Steering:
    """`on_change` gets the load profile with all its stages so far."""

    def __init__(
        self, environment: Environment, coordinator: Coordinator | None, on_change: Callable[[LoadProfile], None]
    ) -> None:
        self._runner, self._coordinator, self._on_change = runner_of(environment), coordinator, on_change
        self._most_users = self._runner.target_user_count

    def serve(self, run: RunDirectory, start_ns: int) -> None:
        """Return when the load is to end."""
        files, number = SteeringFiles(run), 0
        while not (order := files.order()).is_last:
            if order.number > number:
                number, at_ns = order.number, self._change_rates(run, order)
                files.answer(SteeringReply(number=number, at_ns=at_ns))
                self._change_users(run, order.users)
            gevent.sleep(_LOOK_EVERY_S)
        update_load_info(run, LoadInfo(run_time_s=round((monotonic_ns() - start_ns) / NS_PER_S, 1)))

    def _change_rates(self, run: RunDirectory, order: SteeringOrder) -> int:
        if not (self._coordinator and order.rates):
            return monotonic_ns()
        at_ns = self._coordinator.steer(order.rates, order.users)
        profile = LoadProfile(groups=[group.group for group in self._coordinator.groups.values()])
        self._on_change(profile)
        if profile.common:
            update_load_info(run, LoadInfo(rate=show_stages(profile.common.rate_stages)))
        return at_ns

    def _change_users(self, run: RunDirectory, users: int) -> None:
        runner, coordinator = self._runner, self._coordinator
        if coordinator and COMMON not in coordinator.groups:
            return
        wait_until(lambda: runner.state == STATE_RUNNING)
        if change := abs(users - runner.target_user_count):
            self._most_users = max(self._most_users, runner.target_user_count, users)
            update_load_info(run, LoadInfo(users=self._most_users, has_shape=coordinator is None))
            runner.start(users, change)

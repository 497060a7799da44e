"""A locustfile whose `catch_response` blocks end by exceptions."""

import os
from contextlib import suppress

import gevent
import locust
from locust.exception import RescheduleTask

import swarmproof

CLIENTS = {"Requests": locust.HttpUser, "Fast": locust.FastHttpUser, "Ours": swarmproof.FastHttpUser}


class Client(CLIENTS[os.environ["CLIENT"]]):
    @locust.task
    def run_script(self):
        getattr(self, os.environ["SCRIPT"])()

    def block(self, path, **options):
        return self.client.get(path, catch_response=True, **options)

    def handles(self):
        with suppress(ValueError), self.block("/flaky/json") as response:
            response.json()
        with suppress(Exception), self.block("/flaky/status") as response:
            response.raise_for_status()
        with suppress(KeyError, ValueError), self.block("/flaky/optional") as response:
            response.json()["coupon"]
        with suppress(KeyError), self.block("/flaky/accepted") as response:
            response.success()
            raise KeyError
        with self.block("/flaky/rescheduled"):
            raise RescheduleTask

    def is_healthy(self):
        with suppress(KeyError), self.block("/fine/optional") as response:
            response.json()["coupon"]
        with gevent.Timeout(1, False), self.block("/flows", stream=True) as response:
            for _ in response.iter_content(2):
                pass

    def rejects(self):
        with suppress(AssertionError), self.block("/fine/checked") as response:
            assert response.json()
        with gevent.Timeout(1, False), self.block("/stalls", stream=True) as response:
            for _ in response.iter_content(2):
                pass
        gevent.spawn(self.read_missing, "/fine/spawned").join()
        self.read_missing("/fine/unhandled")

    def read_missing(self, path):
        with self.block(path) as response:
            response.json()["id"]

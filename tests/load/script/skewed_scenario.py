"""With SKEW_S this process behaves as on another machine, whose wall clock is that far ahead."""

import os
import time
from pathlib import Path

from locust import task

from swarmproof import FastHttpUser
from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.records import clock

if skew_s := int(os.environ.get("SKEW_S", "0")):
    true_ns = time.time_ns
    time.time_ns = lambda: true_ns() + skew_s * 1_000_000_000
    time.time = lambda: time.time_ns() / 1e9
    clock.BOOT_ID = Path(os.devnull)


class Visitor(FastHttpUser):
    @task
    def visit(self) -> None:
        self.client.get(f"/{skew_s}")

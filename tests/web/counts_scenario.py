"""A locustfile whose users send `/good` and `/bad` requests. Files in the working directory steer them.

With the variable VICTIM, a worker reports once, and afterwards only writes its records.
"""

import os
from pathlib import Path
from typing import Any

from locust import FastHttpUser, constant, runners, task

from swarmproof import Ledger  # noqa: F401  (it brings the extension)

if os.environ.get("VICTIM"):
    runners.WORKER_REPORT_INTERVAL = 3600


class Customer(FastHttpUser):
    wait_time = constant(0.05)
    tasks_done = 0

    @task
    def ask(self) -> None:
        if Path("hold").exists():
            Path(f"held-{os.getpid()}-{id(self)}").touch()
            return
        self.tasks_done += 1
        self.client.get("/bad" if self.tasks_done % 4 == 0 and not Path("healed").exists() else "/good")
        if os.environ.get("VICTIM") and self.tasks_done == 5:
            runner: Any = self.environment.runner
            runner._send_stats()

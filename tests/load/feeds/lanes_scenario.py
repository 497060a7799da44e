"""One user with several requests under way, each for a row of the file ACCOUNTS."""

import os
import random

import gevent
from locust import task

from swarmproof import EnvelopeUser, Feed
from swarmproof.load.process import always_record  # noqa: F401


class Customer(EnvelopeUser):
    accounts = Feed(os.environ["ACCOUNTS"])

    @task
    def buy(self) -> None:
        account = self.accounts.next()
        gevent.sleep(random.random() / 20)
        self.client.echo(account["user"].encode())

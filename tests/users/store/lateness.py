"""How late a patched process's event loop is while users wait for their store: `python -m ...lateness WAY HOST`.

Prints the longest time in ms that a greenlet which wakes every 5 ms was held up, and how many users had an answer. Each
way is one of docs/guides/stores.md; `blocks` is a library that gevent cannot see, for comparison.
"""

import sys
import time
from argparse import Namespace
from typing import Any

import gevent
from gevent import monkey
from locust.env import Environment  # patches this process, as in a run

from swarmproof import StoreUser
from tests.users.store.small_store import AsyncioClient, SmallClient

USERS = 5
WAIT_S = 0.4


class Sockets(StoreUser):
    def connect(self, node: Any) -> Any:
        return SmallClient(node.host, node.port)

    def get(self, key: str) -> Any:
        return self.connection.ask("wait", key, WAIT_S)


class Asyncio(StoreUser):
    async def connect(self, node: Any) -> Any:
        return await AsyncioClient.connect(node.host, node.port)

    async def get(self, key: str) -> Any:
        return await self.connection.ask("wait", key, WAIT_S)

    async def disconnect(self) -> None:
        await self.connection.close()


class Psycopg(StoreUser):
    def connect(self, node: Any) -> Any:
        import psycopg

        return psycopg.connect(host=node.host, port=node.port, user=node.user, dbname="postgres", autocommit=True)

    def get(self, key: str) -> Any:
        return self.connection.execute("select pg_sleep(%s)::text", (WAIT_S,)).fetchone()[0]


class Blocks(Sockets):
    def get(self, key: str) -> Any:
        monkey.get_original("time", "sleep")(WAIT_S)
        return ""


WAYS = {"sockets": Sockets, "asyncio": Asyncio, "psycopg": Psycopg, "blocks": Blocks}


def main() -> None:
    user_class, host = WAYS[sys.argv[1]], sys.argv[2]
    environment = Environment(user_classes=[user_class], host=host, parsed_options=Namespace())
    users = [user_class(environment) for _ in range(USERS)]
    gevent.joinall([gevent.spawn(user.client.connect) for user in users])
    asking = [gevent.spawn(user.client.get, "k") for user in users]
    longest_s = 0.0
    while not all(one.ready() for one in asking):
        began = time.monotonic()
        gevent.sleep(0.005)
        longest_s = max(longest_s, time.monotonic() - began - 0.005)
    for user in users:
        user.client.close()
    gevent.sleep(0.05)
    print(round(longest_s * 1000), sum(one.get() is not None for one in asking), flush=True)


if __name__ == "__main__":
    main()

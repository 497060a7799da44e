"""Reads the streams of stream_server.py. CLIENT, SCRIPT and QUERY choose how, and what."""

import os
import random
import time

import gevent
import locust

import swarmproof

URL = f"/chat?{os.environ['QUERY']}"
CLIENTS = {"Requests": locust.HttpUser, "Fast": locust.FastHttpUser, "Ours": swarmproof.FastHttpUser}


class Reader(CLIENTS[os.environ["CLIENT"]]):
    wait_time = locust.constant(0.1)

    @locust.task
    def read(self) -> None:
        getattr(self, os.environ["SCRIPT"])()

    def events(self) -> None:
        with self.client.get(URL, name="/chat", stream=True, catch_response=True) as response:
            for index, event in enumerate(response.iter_events()):
                assert (event.id, event.data) == (str(index), f"token {index}")

    def events_without_block(self) -> None:
        for _ in self.client.get(URL, name="/chat", stream=True).iter_events():
            pass

    def accepts_any_head(self) -> None:
        with self.client.get(URL, name="/chat", stream=True, catch_response=True) as response:
            response.success()
            list(response.iter_events())

    def in_every_way(self) -> None:
        random.choice((self.events, self.events_without_block, self.accepts_any_head, self.content))()

    def misreads(self) -> None:
        with self.client.get(URL, name="/chat", stream=True, catch_response=True) as response:
            for event in response.iter_events():
                if event.event == "ping":
                    event.json()["text"]

    def slowly(self) -> None:
        for index, _ in enumerate(self.client.get(URL, name="/chat", stream=True).iter_events()):
            time.sleep(0 if index else 0.9)

    def content(self) -> None:
        with self.client.get(URL, name="/chat", stream=True, catch_response=True) as response:
            for _ in response.iter_content(16):
                pass

    def until_a_deadline(self) -> None:
        deadline = time.monotonic() + 3.5
        for _ in self.client.get(URL, name="/chat", stream=True).iter_events():
            if time.monotonic() > deadline:
                break

    def subscribes_and_publishes(self) -> None:
        with swarmproof.group("chat"):
            response = self.client.get(URL, name="/chat", stream=True)
            self.client.get("/")
            for _ in response.iter_events():
                pass

    def catches(self) -> None:
        try:
            self.events()
        except Exception:
            time.sleep(0.01)

    def impatiently(self) -> None:
        with gevent.Timeout(0.8, False):
            self.events()

    def leaves(self) -> None:
        response = self.client.get(URL, name="/chat", stream=True)
        next(iter(response.iter_content(16)))
        time.sleep(3.5)

    def page_then_events(self) -> None:
        for _ in range(30):
            self.client.get("/")
        self.events()

    def whole(self) -> None:
        self.client.get(URL, name="/chat")

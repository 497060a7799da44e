"""Users of an OpenAI-style chat endpoint. The first event is the first token."""

import time

from locust import between, task

from swarmproof import FastHttpUser, Metric

tokens_per_second = Metric("tokens per second")

QUESTION = {"model": "demo", "stream": True, "max_tokens": 150, "messages": [{"role": "user", "content": "Hello"}]}


class ChatUser(FastHttpUser):
    wait_time = between(0.2, 0.6)

    @task
    def chat(self) -> None:
        times: list[float] = []
        is_done = False
        with self.client.post(
            "/v1/chat/completions", json=QUESTION, name="/chat", stream=True, catch_response=True
        ) as response:
            for event in response.iter_events():
                if event.data == "[DONE]":
                    is_done = True
                elif any(choice["delta"].get("content") for choice in event.json()["choices"]):
                    times.append(time.monotonic())
            if not is_done:  # a proxy may end the body properly although its upstream died
                response.failure("the answer ended without [DONE]")
        if is_done and len(times) > 1:
            tokens_per_second.add((len(times) - 1) / (times[-1] - times[0]))

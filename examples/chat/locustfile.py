"""Users of an OpenAI-style chat endpoint."""

import time

from locust import between, task

from swarmproof import FastHttpUser, Metric

# The built-in "first event" would time the chunk with the role, which comes before the model has produced anything.
first_token = Metric("first token", unit="s")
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
            due = time.monotonic() - response.request_meta["response_time"] / 1000  # also under --rate
            for event in response.iter_events():
                if event.data == "[DONE]":
                    is_done = True
                elif any(choice["delta"].get("content") for choice in event.json()["choices"]):
                    times.append(time.monotonic())
                    if len(times) == 1:
                        first_token.add(times[0] - due)
            if not is_done:  # a proxy may end the body properly although its upstream died
                response.failure("the answer ended without [DONE]")
            elif not times:
                response.failure("the answer was empty")
        if is_done and len(times) > 1:
            tokens_per_second.add((len(times) - 1) / (times[-1] - times[0]))

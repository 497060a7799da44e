import random

from locust import between, task

from swarmproof import Ledger, MsgpackRpcUser


def written(client):
    return [line.removeprefix("ref-") for line in client.call("nvim_buf_get_lines", [0, 1, -1, False])]


lines = Ledger("lines", read=written)


class Plugin(MsgpackRpcUser):
    wait_time = between(1, 3)

    def on_connect(self):
        self.client.call("nvim_set_client_info", ["plugin", {}, "remote", {}, {}], expect=None)

    @task
    def evaluate(self):
        number = random.randrange(10**6)
        self.client.call("nvim_eval", [f"{number} + 1"], expect=number + 1)

    @task
    def append(self):
        with lines.write() as ref:
            self.client.call("nvim_command", [f"call append('$', 'ref-{ref}') | silent write"], expect=None)

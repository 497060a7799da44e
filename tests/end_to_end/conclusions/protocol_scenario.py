from locust import constant, task

from swarmproof import FramedUser, Reply


class Lines:
    def __init__(self):
        self._rest = b""

    def encode(self, request_id, payload):
        return b"%d %s\n" % (request_id, payload)

    def receive_data(self, data):
        *lines, self._rest = (self._rest + data).split(b"\n")
        return [Reply(int(number), text) for number, text in (line.split(b" ", 1) for line in lines)]


class Caller(FramedUser):
    codec = Lines
    wait_time = constant(0.05)

    def check(self, sent, received):
        return "" if received == sent else "not echoed"

    @task
    def echo(self):
        self.client.request(b"hello", name="echo")

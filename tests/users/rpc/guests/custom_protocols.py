"""Users with a protocol of their own."""

import json

import pytest

from swarmproof import ErrorReply, FramedUser, Push, Refusal, Reply, WebSocketMessagesUser

on_tcp = pytest.mark.parametrize("server", ["tcp"], indirect=True)
on_websocket = pytest.mark.parametrize("server", ["ws"], indirect=True)


class Codec:
    rest = b""

    def encode(self, request_id, call):
        return json.dumps({"id": request_id, "method": call[0], "params": call[1:]}).encode() + b"\n"

    def receive_data(self, data):
        *lines, self.rest = (self.rest + data).split(b"\n")
        return [self.read(json.loads(line)) for line in lines]

    def read(self, message):
        if "id" not in message:
            return Push(message["method"], message["params"])
        if error := message.get("error"):
            return (Refusal if error["code"] == 409 else ErrorReply)(message["id"], error["message"], error["code"])
        return Reply(message["id"], message["result"])


class Framed(FramedUser):
    abstract = True
    codec = Codec

    def on_connect(self):
        self.client.request(["login", "right"], expect=int)


class Messages(WebSocketMessagesUser):
    abstract = True

    def encode(self, request_id, call):
        return json.dumps({"id": request_id, "method": call[0], "params": call[1:]})

    def reply_to(self, received):
        return json.loads(received).get("id")

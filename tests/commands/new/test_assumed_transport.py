"""`new plan` cannot know whether an RPC server speaks WebSocket, and says so."""

import tomllib

import pytest

from swarmproof.commands.new.plan import plan_text, write_plan


@pytest.mark.parametrize(
    ("base", "body", "host", "warns"),
    [
        ("JsonRpcUser", "pass", None, True),
        ("JsonRpcUser", "pass", "ws://127.0.0.1:7000", False),
        ("JsonRpcUser", "host = 'ws://127.0.0.1:7000'", None, False),
        ("MsgpackRpcUser", "pass", None, False),
    ],
)
def test_only_a_websocket_that_nobody_named_gets_a_warning(tmp_path, base, body, host, warns):
    locustfile = tmp_path / "locustfile.py"
    locustfile.write_text(f"from swarmproof import {base}\nclass Caller({base}):\n    {body}\n")
    assert bool(write_plan(locustfile, "node server.js 7000", host, tmp_path / "plan.toml")) == warns


def test_a_class_of_another_package_is_not_taken_for_ours_by_its_name(tmp_path):
    locustfile = tmp_path / "locustfile.py"
    locustfile.write_text(
        "from locust import HttpUser\nfrom locust_plugins.users.socketio import SocketIOUser\n"
        "class Web(HttpUser): pass\nclass Socket(SocketIOUser): pass\n"
    )
    plan = tomllib.loads(plan_text(locustfile, "node server.js 7000", None, tmp_path))
    assert plan["load"]["host"] == "http://127.0.0.1:7000"

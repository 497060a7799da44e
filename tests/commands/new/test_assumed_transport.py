"""`new plan` cannot know whether an RPC server speaks WebSocket, and says so."""

import pytest

from swarmproof.commands.new.plan import warning_for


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
    assert bool(warning_for(locustfile, "node server.js 7000", host)) == warns

"""A download manager with JSON-RPC on WebSocket. It saves its queue only on request and when it exits."""

from functools import partial

from tests.field.application import PORT, Application
from tests.field.calls import json_rpc_call
from tests.field.packages import conda
from tests.field.truth import Refs

APPLICATION = Application(
    "aria2",
    "C++",
    conda("aria2", "1.37.0"),
    setup="touch data/session",
    start="aria2c --no-conf --enable-rpc --rpc-listen-port=$PORT --disable-ipv6 --enable-dht=false"
    " --input-file=data/session --save-session=data/session --console-log-level=info",
    host=f"ws://127.0.0.1:{PORT}/jsonrpc",
    decode=partial(json_rpc_call, reader="aria2.tellWaiting"),
    lossy_env={"NEVER_SAVE": "1"},
    truths=(Refs("downloads", "aria2.addUri|system.multicall", "data/session"),),
    access_log=r"Executing RPC method (system.multicall|aria2.getGlobalStat)",
)

"""An editor with MessagePack-RPC on TCP."""

from functools import partial

from tests.field.application import PORT, Application
from tests.field.calls import msgpack_rpc_call
from tests.field.packages import conda
from tests.field.truth import Refs

APPLICATION = Application(
    "nvim",
    "C",
    conda("nvim", "0.12.2"),
    setup="echo notes >data/notes.txt",
    start="nvim --clean -n --headless --listen 127.0.0.1:$PORT data/notes.txt",
    host=f"tcp://127.0.0.1:{PORT}",
    decode=partial(msgpack_rpc_call, reader="nvim_buf_get_lines"),
    truths=(Refs("lines", "nvim_command", "data/notes.txt"),),
)

"""The objects that the manual tells users to import."""

import inspect
import pkgutil
from collections.abc import Iterator
from typing import Any

from locust import User

import swarmproof

#: Beyond `swarmproof.__all__`: what the manual imports, and what its classes hand to a script.
ALSO_PUBLIC = (
    "judge:judge",
    "judge:judge_file",
    "locustfiles.envelope:Echo",
    "core.redaction:remember_secret",
    "servers.connection:Connection",
    "servers.connection_group:ConnectionGroup",
    "servers.connection_group:Limits",
    "servers.serving:Acceptor",
    "servers.serving:listen",
    "servers.serving:run",
    "servers.serving:serve_until_stopped",
    "users.framed:FrameCodec",
    "users.http.response:Request",
    "users.http.response:Response",
    "users.http.response:StreamedContextManager",
    "users.store.asking:StoreAnswer",
    "users.websocket.library:RecordedWebSocket",
    "users.websocket.library:WebSocketClient",
    "workloads.ledger.recording.write:Ref",
)


def public_objects() -> Iterator[Any]:
    for name in swarmproof.__all__:
        exported = getattr(swarmproof, name)
        yield exported
        if inspect.isclass(exported) and issubclass(exported, User) and "client" in exported.__annotations__:
            yield exported.__annotations__["client"]
    for name in ALSO_PUBLIC:
        yield pkgutil.resolve_name(f"swarmproof.{name}")

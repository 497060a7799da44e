"""The records of targets that faults hit."""

from typing import Any


def target(kind: str, port: int, *members: str, name: str = "", scheme: str = "tcp") -> dict[str, Any]:
    name = name or kind
    address = f"{scheme}://127.0.0.1:{port}"
    return {"name": name, "kind": kind, "address": address, "members": [{"name": m} for m in members or (name,)]}

"""Writes a kubeconfig with a token."""

import json
from pathlib import Path

from tests.systems.kubernetes.cluster import CONTEXT

TOKEN = "s3cr3t-t0ken-of-the-user"


def kubeconfig(folder: Path, server: str = "https://127.0.0.1:1", user: dict | None = None, **cluster) -> Path:
    config = {
        "current-context": CONTEXT,
        "users": [{"name": "u", "user": user or {"token": TOKEN}}],
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}],
        "contexts": [{"name": CONTEXT, "context": {"cluster": "c", "user": "u"}}],
    }
    (folder / "config").write_text(json.dumps(config))
    return folder / "config"

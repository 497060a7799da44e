"""The private cluster of .ci/with-kubernetes. Tests never use any other, and observe it with kubectl."""

import ctypes
import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

CONTEXT = "private"
NODE = "198.18.0.1"
#: Options of `wait_until`: each call of kubectl costs CPU time.
SLOWLY = {"deadline_s": 150, "poll_s": 0.5}


def require_cluster() -> Path:
    """The cluster's directory. Skips the test (fails it in CI) unless the wrapper started this process."""
    if "PRIVATE_CLUSTER" not in os.environ or not Path("/run/k/config").exists():
        refuse = pytest.fail if os.environ.get("CI") else pytest.skip
        refuse("Kubernetes tests need a private cluster: run .ci/kubernetes")
    return Path(os.environ["PRIVATE_CLUSTER"])


@contextmanager
def network(name: str) -> Iterator[None]:
    """Move this thread, and the threads and processes that it starts, into a network of .ci/outside-node."""

    def enter(file) -> None:
        assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0, f"cannot enter {file.name}"

    require_cluster()
    with Path("/proc/thread-self/ns/net").open() as before, Path("/run/netns", name).open() as wanted:
        enter(wanted)
        try:
            yield
        finally:
            enter(before)


def kubectl(*arguments, namespace: str = "", **options) -> str:
    """The output of a command that must succeed. `options` go to `subprocess.run`."""
    require_cluster()
    command = [
        "kubectl",
        "--kubeconfig=/run/k/config",
        *([f"--namespace={namespace}"] if namespace else []),
        *arguments,
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"kubectl {arguments}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
    return done.stdout.strip()


def objects(kinds: str, namespace: str = "", *arguments: str) -> list[dict]:
    return json.loads(kubectl("get", kinds, "--output=json", *arguments, namespace=namespace))["items"]


def apply(manifests: str | Path | dict, namespace: str) -> None:
    """A file, a folder, YAML text or one object."""
    if isinstance(manifests, Path):
        kubectl("apply", f"--filename={manifests}", namespace=namespace)
    else:
        text = manifests if isinstance(manifests, str) else json.dumps(manifests)
        kubectl("apply", "--filename=-", namespace=namespace, input=text)


@contextmanager
def new_namespace(**labels: str) -> Iterator[str]:
    name = f"test-{secrets.token_hex(4)}"
    apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}, "")
    try:
        kubectl("wait", "--for=create", "serviceaccount/default", "--timeout=60s", namespace=name)
        yield name
    finally:
        kubectl("delete", "namespace", name, "--wait=false", "--ignore-not-found")


def restricted_kubeconfig(file: Path, namespace: str, *roles: str | Path | dict) -> Path:
    """Write a kubeconfig for CONTEXT whose user has only these Roles in this namespace."""
    account = f"user-{secrets.token_hex(4)}"
    kubectl("create", "serviceaccount", account, namespace=namespace)
    for role in roles:
        text = role.read_text() if isinstance(role, Path) else role if isinstance(role, str) else json.dumps(role)
        for applied in kubectl("apply", "--filename=-", "--output=name", namespace=namespace, input=text).split():
            kind, name = applied.split("/")
            if kind.startswith("role."):
                binding = (f"{account}-{name}", f"--role={name}", f"--serviceaccount={namespace}:{account}")
                kubectl("create", "rolebinding", *binding, namespace=namespace)
    config = json.loads(Path("/run/k/config").read_text())
    config["users"][0]["user"] = {"token": kubectl("create", "token", account, namespace=namespace)}
    file.write_text(json.dumps(config))
    return file

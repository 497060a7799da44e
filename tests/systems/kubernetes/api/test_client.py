"""Our calls to the API server, compared with what kubectl sees."""

import base64
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest

from swarmproof.targets.kubernetes_api import ApiError, ApiUnreachable, Cluster, Permission
from swarmproof.targets.kubernetes_api.channel import STATUS, STDOUT, exit_code
from swarmproof.targets.runtime.errors import TargetError
from tests.systems.kubernetes.api.kubeconfigs import TOKEN, kubeconfig
from tests.systems.kubernetes.cluster import CONTEXT, kubectl, objects, restricted_kubeconfig
from tests.systems.kubernetes.images import BUSYBOX


@pytest.mark.parametrize("case", ["no context", "other context", "no file", "not YAML", "failing plugin"])
def test_an_unusable_login_is_refused_without_its_token(case: str, tmp_path: Path) -> None:
    plugin = {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "false"}}
    file = kubeconfig(tmp_path, user=plugin if case == "failing plugin" else None)
    if case == "no file":
        file.unlink()
    if case == "not YAML":
        file.write_text(f"users:\n- token: {TOKEN}: [")
    with pytest.raises(TargetError) as refusal:
        Cluster({"no context": "", "other context": "production"}.get(case, CONTEXT), file)
    assert TOKEN not in str(refusal.value)
    assert "\n" not in str(refusal.value)


def test_a_server_that_does_not_listen_is_unreachable(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as closed:
        server = f"https://127.0.0.1:{closed.getsockname()[1]}"
    with pytest.raises(ApiUnreachable, match=server):
        Cluster(CONTEXT, kubeconfig(tmp_path, server)).read("/version")


@pytest.mark.parametrize("name", ["", "..", "."])
def test_a_name_cannot_address_more_than_one_object(name: str, tmp_path: Path) -> None:
    with pytest.raises(TargetError) as refusal:
        Cluster(CONTEXT, kubeconfig(tmp_path)).namespace("shop").delete("pods", name)
    assert not isinstance(refusal.value, ApiUnreachable), "nothing was sent"


@pytest.mark.kubernetes
def test_a_pod_is_created_watched_read_and_entered(namespace: str) -> None:
    here = Cluster(CONTEXT).namespace(namespace)
    version = here.snapshot("pods")["metadata"]["resourceVersion"]
    container = {"name": "main", "image": BUSYBOX, "command": ["sh", "-c", "echo hello; exec sleep 600"]}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
    here.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "one"}, "spec": spec})
    assert any(pod["status"]["phase"] == "Running" for _, pod in here.watch("pods", version, for_s=100))
    assert next(here.logs("one", "main", follow=True)) == b"hello\n"

    channel = here.execute("one", "main", ["sh", "-c", "head -c 100000 | wc -c; exit 7"])
    channel.send(b"x" * 100_000)
    received = dict(iter(channel.receive, None))
    assert (received[STDOUT].strip(), exit_code(received[STATUS])) == (b"100000", 7)

    assert here.delete("pods", "one", uid="that-of-an-earlier-pod") is None
    assert "deletionTimestamp" not in objects("pods", namespace)[0]["metadata"]
    with pytest.raises(TargetError, match="whole cluster"):
        here.apply({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "x"}})
    with pytest.raises(TargetError):
        Cluster(CONTEXT).delete_namespace(namespace, "some-run")
    assert kubectl("get", "namespace", namespace, "--output=jsonpath={.status.phase}") == "Active"


@pytest.mark.kubernetes
def test_missing_permissions_are_those_that_the_server_refuses(namespace: str, tmp_path: Path) -> None:
    rules = [{"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["list"]}]
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "r"}, "rules": rules}
    here = Cluster(CONTEXT, restricted_kubeconfig(tmp_path / "config", namespace, role)).namespace(namespace)
    wanted = [Permission("list", "deployments"), Permission("list", "pods"), Permission("create", "pods", "exec")]
    assert here.missing_permissions(wanted) == wanted[1:]
    assert here.list("deployments") == []
    for call in (lambda: here.list("pods"), lambda: here.execute("one", "main", ["true"])):
        with pytest.raises(ApiError) as refusal:
            call()
        assert refusal.value.status == 403


@pytest.mark.kubernetes
def test_an_embedded_client_key_works_and_stays_off_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /O=system:masters/CN=user"
    signer = ["-CA", "/run/k/cert", "-CAkey", "/run/k/key"]
    subprocess.run([*request.split(), *signer], cwd=tmp_path, check=True, capture_output=True)
    files = {"client-certificate": tmp_path / "cert", "client-key": tmp_path / "key", "ca": Path("/run/k/cert")}
    data = {f"{name}-data": base64.b64encode(file.read_bytes()).decode() for name, file in files.items()}
    authority = {"certificate-authority-data": data.pop("ca-data")}
    (temporary := tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    cluster = Cluster(CONTEXT, kubeconfig(tmp_path, Cluster(CONTEXT).server, data, **authority))
    assert list(temporary.iterdir()) == []
    assert cluster.namespace("default").describe()["metadata"]["name"] == "default"
    with pytest.raises(ApiUnreachable):
        Cluster(CONTEXT, kubeconfig(tmp_path, cluster.server, data)).read("/version")  # an unknown authority

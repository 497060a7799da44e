"""Which nodes get the password of a store URL in the final reads."""

from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.core.network.addresses import Host
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.histories.writers import Writer, Written
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small


def test_the_password_goes_to_added_nodes_but_not_to_another_host(tmp_path: Path) -> None:
    listed, other, logins = Node(), Node(), set()
    run = RunDirectory.create(tmp_path, "run")

    class WithLogin(Small):
        def connect(self, node):
            logins.add((node.port, node.password))
            return super().connect(node)

    with (
        serving(listed, other),
        in_process(WithLogin, f"tcp://app:secret@127.0.0.1:{listed.port}") as (user, _),
        closing(OperationLog(tmp_path / "final.msgpack", "final")) as log,
    ):

        def read_at(*nodes: Node) -> dict[str, int]:
            writer = Writer("WithLogin", Host("tcp", [("127.0.0.1", node.port) for node in nodes], ""), built_in=True)
            return user.read_written(user.environment, Written(writer, {KEYS: ["k"]}, settled=True), run, log)["nodes"]

        with pytest.raises(LocalProtocolError):
            read_at(other)
        assert not logins
        assert read_at(listed, other) == {"n1": 1, "n2": 1}
    assert logins == {(listed.port, "secret"), (other.port, "secret")}

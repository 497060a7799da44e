"""The failover guide's test of a Raft cluster, compared with its packets, its files and a client on plain sockets."""

import contextlib
import itertools
import json
import os
import re
import socket
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from tests.field.application import Application
from tests.field.capture import Capture, Exchange
from tests.field.comparison import KILLED, Result
from tests.field.packages import Package

PAUSED = "paused"
#: `.ci/field` installs Debian's package, and the guide's plan starts it.
APPLICATION = Application("ovsdb", "C", Package("Debian", "ovsdb-tool --version"), start="", truths=())
_GUIDE = Path(__file__).resolve().parents[2] / "docs/guides/clusters.md"
_NODES = 3
_POLL_S = 0.02
_PROBE_TIMEOUT_S = 0.2
_MAX_RECOVERY_ERROR_S = 0.5
_PROBE_REF = "probe"


class _Node(NamedTuple):
    process: Path
    database: Path
    port: int

    @property
    def is_running(self) -> bool:
        with contextlib.suppress(OSError):
            return (self.process / "stat").read_text().split()[2] not in "TZ"
        return False


def _find_nodes() -> list[_Node]:
    """The case's PID namespace has no other servers."""
    nodes = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if found := re.match(r"[^\0]*ovsdb-server\0(.*?)\0--remote=ptcp:(\d+)", (process / "cmdline").read_text()):
                nodes.append(_Node(process, Path(found[1]), int(found[2])))
    return nodes


def _is_acknowledged(reply: bytes) -> bool:
    with contextlib.suppress(ValueError):
        message, _ = json.JSONDecoder().raw_decode(reply.decode())
        return [list(result or ()) for result in message.get("result") or ()] == [["uuid"]]
    return False


def _probe(port: int, process: subprocess.Popen[bytes], writes: list[tuple[float, float]]) -> None:
    """Write to one node until the run ends, and note when each acknowledged write began and ended."""
    insert = {"op": "insert", "table": "orders", "row": {"ref": _PROBE_REF}}
    while process.returncode is None:
        began_s = time.monotonic()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), _PROBE_TIMEOUT_S) as sock:
            sock.sendall(json.dumps({"id": 1, "method": "transact", "params": ["shop", insert]}).encode())
            if _is_acknowledged(sock.recv(4096)):
                writes.append((began_s, time.monotonic()))
        time.sleep(_POLL_S)


def _refs_in(exchange: Exchange) -> list[str]:
    return [ref for ref in re.findall(r'"ref": "(\w+)"', exchange.request.decode()) if ref != _PROBE_REF]


def _stored_refs(log: bytes) -> Counter[str]:
    Path("clustered.db").write_bytes(log)
    subprocess.run(["ovsdb-tool", "cluster-to-standalone", "standalone.db", "clustered.db"], check=True)
    select = json.dumps(["shop", {"op": "select", "table": "orders", "where": []}])
    (result,) = json.loads(subprocess.check_output(["ovsdb-tool", "query", "standalone.db", select]))
    return Counter(row["ref"] for row in result["rows"] if row["ref"] != _PROBE_REF)


def _write_files(condition: str) -> None:
    guide = _GUIDE.read_text()
    if condition == PAUSED:
        guide = guide.replace('"kill"', '"pause"').replace("restart_after", "for")
    for name, text in re.findall(r"(?s)```\w+ (\S+)\n(.*?)```", guide):
        Path(name).write_text(text)


def run(condition: str, swarmproof: Callable[..., subprocess.Popen[bytes]]) -> Result:
    _write_files(condition)
    process = swarmproof("run", "orders.toml", "--details")
    while len(nodes := _find_nodes()) < _NODES:
        assert process.poll() is None, "the cluster did not start"
        time.sleep(_POLL_S)
    writes: list[tuple[float, float]] = []
    stopped_s: dict[_Node, float] = {}
    with contextlib.ExitStack() as stack:
        captures = {node: stack.enter_context(contextlib.closing(Capture(node.port))) for node in nodes}
        logs = {node: stack.enter_context(node.database.open("rb")) for node in nodes}  # the run deletes them
        for node in nodes:
            threading.Thread(target=_probe, args=(node.port, process, writes), daemon=True).start()
        while process.poll() is None:
            time.sleep(_POLL_S)
            for node in nodes:
                captures[node].newly_answered()
                with contextlib.suppress(FileNotFoundError):  # a node replaces its file when it joins the cluster
                    if not os.path.samestat(node.database.stat(), os.fstat(logs[node].fileno())):
                        logs[node] = stack.enter_context(node.database.open("rb"))
                if not node.is_running:
                    stopped_s.setdefault(node, time.monotonic())
        victim, fault_s = next(iter(stopped_s.items()))
        stored = _stored_refs(next(log for node, log in logs.items() if node != victim).read())

    exchanges = {node.port: list(filter(_refs_in, capture.exchanges)) for node, capture in captures.items()}
    verdict = json.loads(Path("runs/latest/verdict.json").read_text())
    result = _compare_counts(verdict, exchanges, stored)
    # ovsdb-server can store a write twice when a paused leader resumes.
    result.expect("exit code", process.returncode, int(max(stored.values()) > 1))
    true_s = min(ended_s for began_s, ended_s in writes if began_s > fault_s) - fault_s
    reported_s = _evidence(verdict, "liveness")["recovery"]["after_s"]
    print(f"recovery: {reported_s:.2f} s reported, {true_s:.2f} s for the independent client")
    # A paused leader can stall the cluster again when it resumes.
    ends_s = sorted(ended_s - fault_s for _, ended_s in writes if ended_s > fault_s)
    for from_s, to_s in itertools.pairwise(ends_s):
        if to_s - from_s > _MAX_RECOVERY_ERROR_S:
            print(f"the independent client could not write from {from_s:.2f} s to {to_s:.2f} s after the fault")
    if condition == KILLED and abs(reported_s - true_s) > _MAX_RECOVERY_ERROR_S:
        result.mismatches.append(f"recovery: {reported_s:.2f} s, expected {true_s:.2f} s")
    return result


def _evidence(verdict: dict[str, Any], name: str) -> dict[str, Any]:
    return next(check["evidence"] for check in verdict["checks"] if check["name"] == name)


def _compare_counts(verdict: dict[str, Any], exchanges: dict[int, list[Exchange]], stored: Counter[str]) -> Result:
    """`exchanges` has the users' writes by the node's port."""
    totals = json.loads(Path("runs/latest/progress.jsonl").read_text().splitlines()[-1])
    ledger = _evidence(verdict, "ledger orders")
    report = Path("runs/latest/report.html").read_text()
    result = Result(verdict["verdict"].upper())

    def expect_received(what: str, reported: int, true: int) -> str:  # a stopped user does not read its last reply
        result.expect(what, reported, *range(true - totals["cancelled"], true + 1))
        return f"{reported}/{true}"

    acknowledged: list[str] = []
    for port, writes in exchanges.items():
        refs = [_refs_in(write)[0] for write in writes if _is_acknowledged(write.reply)]
        (shown,) = re.findall(rf">n\d \(127.0.0.1:{port}\)</td>\s*<td[^>]*>(.*?)</td>", report)
        expect_received(f"requests at port {port}", int(re.sub(r"\D", "", shown)), len(refs))
        acknowledged += refs
    sent = Counter(ref for writes in exchanges.values() for write in writes for ref in _refs_in(write))
    lost = sum(ref not in stored for ref in acknowledged)
    succeeded = totals["count"] - totals["failed"] - totals["unknown"]
    result.requests = expect_received("successful requests", succeeded, len(acknowledged))
    result.acknowledged = expect_received("acknowledged", ledger["acknowledged"], len(acknowledged))
    result.lost = f"{ledger['lost']}/{lost}"
    result.expect("lost", ledger["lost"], lost)
    result.expect("duplicated", ledger["duplicated"], sum(count > 1 for count in stored.values()))
    result.expect("writes that were sent again", sent.total() - len(sent), 0)
    result.expect("recovery", verdict["answers"]["recovery"]["value"], "yes")
    return result

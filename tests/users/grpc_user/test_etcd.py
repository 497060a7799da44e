"""etcd's server is written in Go, and frames its responses differently from grpcio's."""

import os
import subprocess
import sys

import pytest

from benchmarks.grpc_calls import etcd
from tests.support.components import require

SCRIPT = """
import sys
import zlib

if sys.argv[1] == "ours":
    from swarmproof import GrpcUser
    from tests.load.in_process import in_process

    user = in_process(GrpcUser, f"grpc://{sys.argv[2]}", timeout=60)
    channel = user.__enter__()[0].channel
import grpc
from etcd_pb2 import PutRequest, RangeRequest
from etcd_pb2_grpc import KVStub

if sys.argv[1] == "grpcio":
    channel = grpc.insecure_channel(sys.argv[2], [("grpc.enable_http_proxy", 0)])
kv, everything = KVStub(channel), RangeRequest(key=b"a", range_end=b"z")
calls = [(kv.Put, PutRequest(key=b"k%d" % size, value=bytes(size))) for size in (0, 1, 16_384, 70_000, 1_000_000)]
calls += [(kv.Range, everything), (kv.Range, RangeRequest(key=b"none")), (kv.Put, PutRequest())]
calls += [(kv.Put, PutRequest(key=b"large", value=bytes(size))) for size in (1_800_000, 3_000_000)]
calls += [(channel.unary_unary(f"/etcdserverpb.KV/{name}"), b"\\xff") for name in ("Absent", "Put")]
for method, request in calls:
    call = method.future(request, timeout=60, wait_for_ready=True)
    print(call.code().name, call.details() if call.exception() else zlib.crc32(str(call.result()).encode()))
"""


@pytest.mark.extended
def test_a_script_has_the_same_results_as_with_grpcio(stubs):
    require("etcd")

    def results(client):
        with etcd() as port:
            command = [sys.executable, "-c", SCRIPT, client, f"127.0.0.1:{port}"]
            variables = {**os.environ, "PYTHONPATH": str(stubs)}
            return subprocess.check_output(command, env=variables, text=True, timeout=120).splitlines()

    ours = results("ours")
    assert ours == results("grpcio")
    assert {line.split()[0] for line in ours} >= {"OK", "INVALID_ARGUMENT", "RESOURCE_EXHAUSTED", "UNIMPLEMENTED"}

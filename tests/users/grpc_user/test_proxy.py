"""nginx in front of grpcio's server. It closes each connection after a few calls."""

from contextlib import closing

import gevent
import grpc
import pytest

from benchmarks.http_traffic.nginx import PROGRAM
from swarmproof import GrpcUser
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.in_process import in_process
from tests.support.components import require
from tests.support.processes import Process
from tests.users.grpc_user.conftest import serving, wait_until

CONFIGURATION = """
daemon off; master_process off; pid nginx.pid; events {}
http {
    access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
    uwsgi_temp_path .; scgi_temp_path .;
    server { listen 127.0.0.1:%d http2; keepalive_requests 7; location / { grpc_pass 127.0.0.1:%d; } }
}
"""


@pytest.mark.extended
def test_calls_move_between_connections_and_fail_when_the_server_behind_is_killed(stubs, sample, tmp_path):
    require("nginx")
    (port,) = free_ports(1)
    with serving(stubs, tmp_path) as server, in_process(GrpcUser, f"grpc://127.0.0.1:{port}") as (user, told):
        (tmp_path / "nginx.conf").write_text(CONFIGURATION % (port, server.port))
        with closing(Process([PROGRAM, "-p", str(tmp_path), "-c", "nginx.conf", "-e", "stderr"])):
            wait_until(lambda: accepts("127.0.0.1", port), "nginx")
            stub = sample.Stub(user.channel)

            def work(name):
                for number in range(40):
                    assert stub.Echo(sample.Wish(key=f"{name}{number}")).key == f"{name}{number}"
                    assert stub.Sum(sample.Wish(data=b"x") for _ in range(number)).number == number

            gevent.joinall([gevent.spawn(work, name) for name in "abcde"], raise_error=True)
            assert (told.good.total(), told.bad) == (400, {})
            assert len(server.logged("echo")) == len(set(server.logged("echo"))) == 200
            stream = stub.Count(sample.Wish(count=1_000, delay_s=0.02))
            next(stream)
            server.kill()
            with pytest.raises(grpc.RpcError):
                list(stream)
            assert stub.Echo.future(sample.Wish()).code() == grpc.StatusCode.UNAVAILABLE

"""What the line and the map say about instances agrees with the upstream times in nginx's log."""

import os
import sys
import tempfile
from collections import defaultdict
from statistics import fmean

import pytest

from swarmproof.report.reading import read_contents
from swarmproof.report.topics.hops import hop_map
from swarmproof.report.topics.waiting import load_period, waiting_of
from tests.report.hops.truth.cases import HERE
from tests.support.components import require
from tests.support.real_runs import RealRun

pytestmark = [pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag"), pytest.mark.extended]

RATE, LENGTH_S = 8, 15
NGINX = """daemon off;
pid {files}/nginx.pid;
events { worker_connections 2048; }
http {
    client_body_temp_path {files}/t; proxy_temp_path {files}/t; fastcgi_temp_path {files}/t;
    uwsgi_temp_path {files}/t; scgi_temp_path {files}/t;
    log_format calls "$upstream_addr $upstream_response_time";
    access_log LOG calls if=$arg_sent;
    upstream app { SERVERS keepalive 32; }
    server {
        listen {host}:{port};
        location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; }
    }
}
"""


def plan_of(
    folder, times_s, *, servers="{app.nodes:server {host}:{port};}", bind="{host}:{port}", workers="--threads=32"
):
    (folder / "nginx.conf").write_text(NGINX.replace("SERVERS", servers).replace("LOG", str(folder / "nginx.log")))
    command = [sys.executable, "-m", "gunicorn", "--no-control-socket", f"--pythonpath={HERE}", "--keep-alive=60"]
    command += [*{f"--bind={bind}", "--bind={host}:{port}"}, workers, "uneven:application"]
    app = {"name": "app", "command": command, "instances": 2, "env": {"TIMES_S": times_s, "INSTANCE": "{n}"}}
    nginx = {"name": "nginx", "files": ["nginx.conf"]}
    nginx["command"] = [require("nginx"), "-e", "stderr", "-c", "{files}/nginx.conf"]
    env = {"METHOD": "GET", "TIMEOUT_S": "60", "RECONNECTS": ""}
    return {
        "target": [{"kind": "command", "ready": "tcp", **target} for target in (app, nginx)],
        "load": {"locustfile": str(HERE / "users.py"), "host": "{nginx.url}", "env": env, "spawn_rate": 40},
        "thresholds": {"p95": "< 1s"},
    }


def run_of(folder, plan):
    """Return the line's facts, the names on the map, and each upstream's logged times, the fastest first."""
    with RealRun(folder) as run:
        run.start(plan, "--tolerate=lag", f"--run-time={LENGTH_S}s", users=40, rate=RATE)
        contents = read_contents(run.finish().directory)
    logged = defaultdict(list)
    for address, time_s in map(str.split, (folder / "nginx.log").read_text().splitlines()):
        logged[address].append(float(time_s))
    names = {service.name for service in hop_map(contents.hops, load_period(contents), []).services[1:]}
    return waiting_of(contents), names, sorted(logged.values(), key=fmean)


def test_the_slow_instance_has_the_figures_of_the_log(tmp_path):
    waiting, names, (fast, slow) = run_of(tmp_path, plan_of(tmp_path, "0.03 1.53"))
    assert (waiting.place, names) == ("app2", {"nginx", "app1", "app2"})
    assert waiting.figures.unanswered == pytest.approx(sum(slow) / LENGTH_S, rel=0.2)
    assert max(slow) - 0.3 <= waiting.figures.oldest_s <= max(slow) + 0.05
    assert waiting.uneven[0].unanswered_share == pytest.approx(sum(slow) / sum(slow + fast), abs=0.05)
    assert waiting.uneven[0].call_share == pytest.approx(len(slow) / len(slow + fast), abs=0.05)


def test_the_healthy_twin_is_one_service(tmp_path):
    waiting, names, logged = run_of(tmp_path, plan_of(tmp_path, "0.03 0.03"))
    assert (waiting, names, len(logged)) == (None, {"nginx", "app"}, 2)


def test_equally_slow_instances_with_unequal_weights_are_one_service(tmp_path):
    # The second entry of an address adds to its weight.
    servers = "{app.nodes:server {host}:{port};} server {app1.host}:{app1.port} weight=8;"
    waiting, names, logged = run_of(tmp_path, plan_of(tmp_path, "1.53 1.53", servers=servers))
    assert max(map(len, logged)) > 4 * min(map(len, logged))
    assert (waiting.place, waiting.uneven, names) == ("app", [], {"nginx", "app"})


@pytest.mark.parametrize(("times_s", "place"), [("0.03 0.6", "app2"), ("0.6 0.6", "app")])
def test_behind_unix_sockets_a_queue_at_one_instance_is_a_difference(tmp_path, times_s, place):
    with tempfile.TemporaryDirectory() as sockets:  # the path of a socket must be short
        os.chmod(sockets, 0o755)  # for the workers of nginx
        servers, bind = f"{{app.nodes:server unix:{sockets}/{{n}};}}", f"unix:{sockets}/{{n}}"
        waiting, names, (fast, slow) = run_of(
            tmp_path, plan_of(tmp_path, times_s, servers=servers, bind=bind, workers="--workers=2")
        )
    assert (fmean(slow) > 10 * fmean(fast)) == (place == "app2")
    assert (waiting.place, place in names) == (place, True)


@pytest.mark.parametrize(
    ("times_s", "weight", "place"), [("0.03 1.53", 0, "app2"), ("1.53 1.53", 0, "app"), ("1.53 1.53", 8, "app")]
)
def test_a_connection_for_each_call_shows_a_slow_instance_behind_a_unix_socket(tmp_path, times_s, weight, place):
    with tempfile.TemporaryDirectory() as sockets:
        os.chmod(sockets, 0o755)
        servers = f"{{app.nodes:server unix:{sockets}/{{n}};}}" + f" server unix:{sockets}/1;" * weight
        plan = plan_of(tmp_path, times_s, servers=servers, bind=f"unix:{sockets}/{{n}}")
        (tmp_path / "nginx.conf").write_text((tmp_path / "nginx.conf").read_text().replace("keepalive 32;", ""))
        waiting, names, (fast, slow) = run_of(tmp_path, plan)
    assert (waiting.place, place in names) == (place, True)
    shares = [sum(slow) / sum(slow + fast)] * (place == "app2")
    assert [uneven.unanswered_share for uneven in waiting.uneven] == pytest.approx(shares, abs=0.05)

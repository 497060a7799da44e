"""Runs a locustfile whose users each leave a file `done-NAME`: in one process, with workers, or from the web UI."""

import signal
import urllib.request

from tests.support.real_runs import RealRun

DEADLINE_S = 200
#: The largest script and its check take 90 s of CPU time.
CAP_S = 500


def post(url, body=b""):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, 30).read()
    except OSError:
        return None


def load(locustfile, folder, way, host, *, users, env=None, stop=signal.SIGTERM):
    """`way` is "one", "workers" or "web". The run must end as INVALID."""
    with RealRun(folder, env=env, cap_s=CAP_S) as run:
        workers, web = 2 * (way == "workers"), way == "web"
        run.start(locustfile, "-H", host, command="locust", users=users, rate=None, workers=workers, web=web)
        if web:
            run.swarm(users)
        run.wait_for(lambda: len(list(folder.glob("done-*"))) == users, "the last round")
        assert run.stop(stop).returncode == 1

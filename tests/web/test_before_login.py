"""What the web UI answers to somebody who has not logged in, and what happens if nobody could."""

from pathlib import Path

import pytest
import requests

from swarmproof.load.web_guard.login import PASSWORD_VARIABLE
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.real_runs import RealRun
from tests.web.guarded_ui import LOCUST, RUN, SCENARIO, guarded_ui

BASE = "/load"
#: Locust's login page with its files, the page's action, and the unguarded routes of the scenario.
PUBLIC = {"/login", "/assets/1", "/static/1", "/swarmproof/login", "/change", "/inspect"}
#: Flask itself answers OPTIONS for Locust's routes, with an empty body.
METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS")
START = {"user_count": "1", "spawn_rate": "1"}
#: Our hooks would accept the first, and refuse each of the others.
FORMS = (START, {}, START | {"typo": "1"}, START | {"run_time": "soon"})
OWN_LOGIN = """
import flask_login, locust
from swarmproof.fleet import extension

class Idle(locust.User):
    @locust.task
    def wait_long(self):
        pass

@locust.events.init.add_listener
def add_login(web_ui, **_):
    web_ui.app.secret_key = "for this test"
    web_ui.login_manager.request_loader(lambda request: flask_login.UserMixin() if "pass" in request.args else None)
    web_ui.login_manager.unauthorized_handler(lambda: ({"refused": True}, 401))
"""


@pytest.mark.extended(keep=["plain"])
@pytest.mark.parametrize(
    ("command", "imports"), [(LOCUST, "Ledger"), (LOCUST, "Feed"), (RUN, "")], ids=["plain", "feed", "run"]
)
def test_every_route_leads_to_the_login_until_the_password_is_given(command, imports, tmp_path: Path) -> None:
    with guarded_ui(tmp_path, *command, "--web-login", "--class-picker", imports=imports, base=BASE) as ui:
        before = ui.inspect()
        routes = {path: methods for path, methods in before["routes"] if path.removeprefix(BASE) not in PUBLIC}
        ours = {path for path in routes if path.startswith((f"{BASE}/swarmproof", f"{BASE}/metrics"))}
        assert {f"{BASE}/swarm", f"{BASE}/user"} <= routes.keys()
        assert bool(ours) == (imports != "Feed")
        for path, allowed in routes.items():
            for method in METHODS:
                for form in FORMS if method in ("POST", "OPTIONS") else [None]:
                    reply = ui.send(method, path, data=form, headers={"X-Swarmproof": "1"})
                    if method not in allowed:
                        assert reply.status_code == 405, (method, path)
                    elif method != "OPTIONS" or path in ours or reply.content:
                        assert reply.status_code == 302, (method, path, reply.text)
                        assert reply.headers["Location"].startswith(f"{BASE}/login")
        assert ui.inspect() == before

        login = ui.send("POST", f"{BASE}/swarmproof/login", data={"username": "swarmproof", "password": "tell nobody"})
        for path in (path for path, allowed in routes.items() if "GET" in allowed):
            assert ui.send("GET", path, cookies=login.cookies).status_code != 302, path
        started = [ui.send("POST", f"{BASE}/swarm", data=form, cookies=login.cookies) for form in (FORMS[2], START)]
        assert [reply.json()["success"] for reply in started] == [False, True]


@pytest.mark.extended
def test_nothing_is_added_to_the_refusal_of_a_scripts_own_login(tmp_path: Path) -> None:
    (tmp_path / "own.py").write_text(OWN_LOGIN)
    with RealRun(tmp_path) as run:
        run.start("own.py", "--web-login", command="locust", web=True)
        for method, route in (("GET", "stats/requests"), ("POST", "swarm"), ("GET", "swarmproof/live")):
            assert requests.request(method, f"{run.web_url}/{route}", timeout=60).json() == {"refused": True}
        assert "extended_stats" in run.request("stats/requests?pass")


@pytest.mark.extended
@pytest.mark.parametrize(
    "command",
    [
        f"locust -f {SCENARIO} --logfile log",
        f"swarmproof run {SCENARIO} --web",
        "swarmproof run envelope --web",
    ],
    ids=["logfile", "script", "plan"],
)
def test_a_login_without_a_password_ends_with_its_own_error(command: str, tmp_path: Path) -> None:
    (web_port,) = free_ports(1)
    with RealRun(tmp_path, env={"IMPORTS": "Ledger", PASSWORD_VARIABLE: ""}) as run:
        run.start_printed(f"{command} --web-login --web-port {web_port}")
        result = run.wait()
    (error,) = (line for line in result.stderr.splitlines() if line.startswith("error: "))
    assert (result.returncode, f"set {PASSWORD_VARIABLE}" in error, "its output" in error) == (3, True, False)
    assert "Traceback" not in result.console

"""Every web route refuses other sites and foreign host names, and the forms set only what they show."""

import json
import re
import socket
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import requests
from hypothesis import given, strategies
from locust import argument_parser
from werkzeug.test import EnvironBuilder
from werkzeug.wrappers import Request

from swarmproof import locustfiles
from swarmproof.load.fleet.listening import protect_ports
from swarmproof.load.web_guard.origins import metrics_problem, problem
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.certificates import make_certificates
from tests.support.components import require
from tests.support.processes import wait_until
from tests.web.guarded_ui import LOCUST, RUN, SCENARIO, Ui, guarded_ui, listens

OPTIONS = SimpleNamespace(web_host="0.0.0.0", web_allowed_hosts="Load.example, proxy.example:8443", web_base_path="")
BROWSER = {"User-Agent": "Mozilla/5.0"}
SAME = {"Sec-Fetch-Site": "same-origin"}
LINK = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document", "Referer": "https://chat.example/"}
START = {"user_count": "1", "spawn_rate": "1"}


def request_of(line: str, headers: dict[str, str], peer: str = "127.0.0.1") -> Request:
    """`line` is the method, the host and the path."""
    method, host, path = line.split(" ")
    environ = EnvironBuilder(path, method=method, environ_base={"REMOTE_ADDR": peer}).get_environ()
    named = {"Host": host} | headers
    return Request(environ | {f"HTTP_{name.upper().replace('-', '_')}": text for name, text in named.items()})


@pytest.mark.parametrize(
    "host",
    [
        "localhost:8089",
        "LOCALHOST.",
        "ui.localhost",
        "[::1]:8089",
        "192.0.2.7",
        "load.example:81",
        socket.gethostname(),
    ],
    ids=range(7),
)
def test_the_page_works_under_the_names_of_this_machine(host: str) -> None:
    assert problem(request_of(f"POST {host} /swarm", {"Origin": f"http://{host}"}), OPTIONS) == ""
    assert problem(request_of(f"GET {host} /logs", {"Referer": f"https://{host}/?tab=logs"}), OPTIONS) == ""


@pytest.mark.parametrize(
    ("line", "headers"),
    [
        ("POST loadgen.corp.example /swarm", {}),
        ("POST loadgen.corp.example /swarm", {"User-Agent": "Mozilla/5.0 PowerShell/7.4"}),
        ("GET master:8089 /stats/requests", {}),
        ("GET locust.tests.svc.cluster.local:8089 /metrics", {}),
        ("GET localhost:8089 /stats/report", {"Sec-Fetch-Site": "none"}),
        ("GET localhost:8089 /", LINK),
        ("GET localhost:8089 /swarmproof", LINK),
        ("GET 192.0.2.7:8089 /", {"Referer": "http://wiki.example/"}),
        # Proxies: one that replaces Host, one that drops its port, and one that sets `Referrer-Policy: no-referrer`.
        ("POST 127.0.0.1:8089 /swarm", {"Origin": "http://proxy.example:8443"}),
        ("POST localhost /swarm", SAME | {"Origin": "http://localhost:8080"}),
        ("POST load.example:443 /swarmproof/login", SAME | {"Origin": "null"}),
    ],
)
def test_programs_links_and_proxies_are_let_in(line: str, headers: dict[str, str]) -> None:
    assert problem(request_of(line, headers), OPTIONS) == ""


@pytest.mark.parametrize(
    ("line", "headers"),
    [
        *((f"GET {name}.evil.example /", {}) for name in ("localhost", "127.0.0.1", "load.example", "local")),
        ("GET printer.local /logs", BROWSER),
        ("GET [::1 /logs", BROWSER),
        ("GET evil.example /", LINK),
        ("GET evil.example /logs", {"X-Forwarded-Host": "localhost"}),
        ("POST 127.0.0.1:8089 /swarm", {"Origin": "http://evil.example", "X-Forwarded-Host": "evil.example"}),
        ("POST 127.0.0.1:8089 /swarm", SAME | {"Origin": "https://evil.example"}),
        ("POST 127.0.0.1:8089 /swarm", {"Origin": "http://evil.example@127.0.0.1:8089"}),
        ("POST 127.0.0.1:8089 /swarm", {"Origin": ""}),
        ("POST load.example /swarm", {"Origin": "http://load.example:3000"}),
        ("POST load.example /swarm", {"Origin": "http://load.example", "Sec-Fetch-Site": "cross-site"}),
        ("GET localhost:8089 /", LINK | {"Sec-Fetch-Dest": "iframe"}),
        ("GET localhost:8089 /stats/report", {"Sec-Fetch-Site": "none", "Sec-Purpose": "prefetch"}),
        ("GET localhost:8089 /stats/reset", LINK),
        ("POST localhost:8089 /", LINK),
    ],
)
def test_lookalikes_are_refused(line: str, headers: dict[str, str]) -> None:
    assert problem(request_of(line, headers), OPTIONS)


@pytest.mark.extended
@given(strategies.text(), strategies.text())
def test_no_header_breaks_the_guard(host: str, origin: str) -> None:
    headers = {"Host": host, "Origin": origin, "Sec-Fetch-Site": "cross-site"}
    assert 0 < len(problem(request_of("POST - /swarm", headers), OPTIONS)) < 3000


def test_only_a_scraper_on_another_machine_may_use_any_name() -> None:
    line = "GET loadgen.corp.example:9646 /metrics"
    assert metrics_problem(request_of(line, {}, "192.0.2.7"), OPTIONS) == ""
    assert metrics_problem(request_of(line, BROWSER, "192.0.2.7"), OPTIONS)
    assert metrics_problem(request_of(line, {}, "::ffff:127.0.0.1"), OPTIONS)


def foreign_headers(ui: Ui, method: str) -> Iterator[dict[str, str]]:
    yield {"Origin": "http://evil.example"}
    yield {"Origin": "null"}
    yield {"Origin": f"http://127.0.0.1:{ui.port + 1}"}
    yield {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "image"}
    yield {"Sec-Fetch-Site": "same-site", "Sec-Fetch-Dest": "iframe"}
    yield {"Host": "evil.example", "Origin": "http://evil.example"}
    if method in ("GET", "HEAD"):
        yield {"Host": "evil.example"}


def check_every_route(ui: Ui) -> None:
    routes = dict(ui.inspect()["routes"])
    assert {"/static/1", *(ui.base + path for path in ("/swarm", "/assets/1", "/change"))} <= routes.keys()
    # An image without a referrer cannot be told from a typed address over plain HTTP, so these must not take GET.
    assert not any("GET" in routes[ui.base + path] for path in ("/swarm", "/stop", "/stats/reset", "/user"))
    linkable = set()
    for path, methods in (routes | {"/no-such-route": ["GET", "POST"]}).items():
        for method in methods:
            for headers in foreign_headers(ui, method):
                body = START if method == "POST" else None
                reply = ui.send(method, path, headers=headers | {"X-Swarmproof": "1"}, data=body)
                assert reply.status_code == 403, (method, path, headers)
                assert "Access-Control-Allow-Origin" not in reply.headers
            for headers in (LINK, {"Referer": "http://evil.example/"}):
                if ui.send(method, path, headers=headers).status_code != 403:
                    linkable.add((method, path.removeprefix(ui.base)))
        if "GET" in methods and not path.endswith("/change"):
            reply = ui.send("GET", path, headers=SAME | {"Referer": ui.origin})
            assert reply.status_code != 403, path
            assert reply.headers["X-Frame-Options"] == "SAMEORIGIN"
            assert "Access-Control-Allow-Origin" not in reply.headers
    assert {path for _, path in linkable} == {p for p in ("/", "/login", "/swarmproof") if ui.base + p in routes}
    assert {method for method, _ in linkable} == {"GET", "HEAD"}
    assert (ui.inspect()["state"], ui.inspect()["changes"]) == ("ready", 0)


@pytest.fixture(scope="module")
def metrics_port() -> int:
    return free_ports(1)[0]


@pytest.fixture(scope="module")
def ui(tmp_path_factory: pytest.TempPathFactory, metrics_port: int) -> Iterator[Ui]:
    options = ("--class-picker", f"--metrics-port={metrics_port}", "--web-allowed-hosts=load.example")
    with guarded_ui(tmp_path_factory.mktemp("ui"), *LOCUST, *options) as ui:
        yield ui


def test_every_route_is_guarded(ui: Ui) -> None:
    check_every_route(ui)
    assert 0 < (ui.folder / "output.txt").read_text().count("refused a web request") <= 10


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "imports"),
    [(RUN, ""), ((*RUN, "--workers", "1"), ""), (LOCUST, "FastHttpUser"), (LOCUST, "Feed")],
    ids=["run", "master", "drop-in", "feed"],
)
def test_every_way_to_start_the_ui_is_guarded(tmp_path: Path, command: tuple[str, ...], imports: str) -> None:
    with guarded_ui(tmp_path, *command, imports=imports) as ui:
        check_every_route(ui)
        assert not ui.send("POST", "/swarm", data=START | {"program": "false"}).json()["success"]
        assert not ui.send("POST", "/swarm", data=START | {"user_classes": "Ticker"}).json()["success"]
        wait_until(lambda: "--workers" not in command or ui.send("GET", "/worker-count").json()["worker_count"], "it")
        assert ui.send("POST", "/swarm", data=START).json()["success"]


@pytest.mark.extended
def test_every_route_is_guarded_with_tls_a_login_and_a_base_path(tmp_path: Path) -> None:
    require("openssl")
    files = make_certificates(tmp_path)
    options = ("--web-login", "--tls-cert", str(files.server_cert), "--tls-key", str(files.server_key))
    with guarded_ui(tmp_path, *LOCUST, *options, base="/load", ca=str(files.ca)) as ui:
        check_every_route(ui)


def test_the_metrics_port_is_guarded(ui: Ui, metrics_port: int) -> None:
    wait_until(lambda: listens(metrics_port), "the metrics port")
    codes = [
        requests.get(f"http://127.0.0.1:{metrics_port}/metrics", headers=headers, timeout=60).status_code
        for headers in ({}, {"Host": "master:9646"}, {"Host": "evil.example"}, {"Origin": "http://evil.example"})
    ]
    assert codes == [200, 200, 403, 403]


def test_a_refused_host_name_comes_with_the_option_that_allows_it(ui: Ui, metrics_port: int) -> None:
    wait_until(lambda: listens(metrics_port), "the metrics port")
    for port in (ui.port, metrics_port):
        refused, allowed = (
            requests.get(f"http://127.0.0.1:{port}/metrics", headers={"Host": f"{name}:{port}"}, timeout=60)
            for name in ("other.example", "load.example")
        )
        assert (refused.status_code, allowed.status_code) == (403, 200)
        assert "--web-allowed-hosts other.example" in refused.json()["message"]
    assert problem(request_of("GET a;b.example /", {}), OPTIONS).endswith("--web-allowed-hosts NAME")


def test_locusts_check_does_not_refuse_what_the_guard_accepts(ui: Ui) -> None:
    cases = (
        ({"Host": "master:8089"}, 200),
        ({"Host": "load.example", "Origin": "https://load.example"}, 200),
        ({"Origin": "https://load.example"}, 200),  # a proxy that changes Host
        ({"Host": "other.example", "Origin": "http://other.example"}, 403),
    )
    for headers, status in cases:
        assert ui.send("POST", "/stats/reset", headers=headers).status_code == status, headers


def test_a_star_allows_any_host_but_no_other_origin() -> None:
    options = SimpleNamespace(web_allowed_hosts=["*"])
    assert not problem(request_of("POST any.example /stop", {"Origin": "http://any.example"}), options)
    assert problem(request_of("POST any.example /stop", {"Origin": "http://other.example"}), options)
    assert problem(
        request_of("POST any.example /stop", {"Origin": "http://any.example"}), SimpleNamespace(web_host="*")
    )


@pytest.mark.parametrize("source", ["SWARMPROOF_WEB_ALLOWED_HOSTS", "LOCUST_WEB_ALLOWED_HOSTS", "locust.conf"])
def test_allowed_hosts_come_from_each_source(source: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    protect_ports()
    monkeypatch.chdir(tmp_path)
    if source.isupper():
        monkeypatch.setenv(source, "a.example, b.example:81")
    else:
        Path(source).write_text("web-allowed-hosts = a.example, b.example:81")
    parser = argument_parser.get_parser()
    options = parser.parse_args([])
    origins = ("http://a.example", "http://b.example:81", "http://b.example")
    refused = [bool(problem(request_of("POST localhost /stop", {"Origin": origin}), options)) for origin in origins]
    assert refused == [False, False, True]
    assert parser.format_help().count("web-allowed-hosts") == 1
    assert "web_allowed_hosts" not in argument_parser.default_args_dict(), "workers would not get it"


def test_a_refused_start_changes_nothing_and_is_a_400_except_for_the_form(ui: Ui, tmp_path: Path) -> None:
    before = ui.inspect()
    (ui.folder / "link").symlink_to(tmp_path)
    folders = ({"run_dir": path} for path in (str(tmp_path / "run"), "link/run", ".git", ".", "output.txt", "a\0"))
    for fields in (*folders, {"stop_timeout": "nan"}, {"stop_timeout": "-1"}, {"run_time": "soon"}, {"typo": "1"}):
        for headers, status in (({}, 400), (BROWSER | {"Origin": ui.origin}, 200)):
            reply = ui.send("POST", "/swarm", data=START | {"reset_stats": "true"} | fields, headers=headers)
            assert (reply.status_code, reply.json()["success"]) == (status, False), fields
    assert ui.inspect() == before


@pytest.mark.further
def test_a_script_sets_harmless_options(tmp_path: Path) -> None:
    form = START | {"stop_timeout": "2", "reset_stats": "true", "run_dir": "here", "tags": "second"}
    with guarded_ui(tmp_path, *LOCUST) as ui:
        reply = ui.send("POST", "/swarm", data=form | {"only_summary": "true"}).json()
        assert (reply["success"], reply.get("without_effect")) == (True, ["only_summary"])
        wait_until(lambda: ui.inspect()["requests"], "requests")
        assert (ui.inspect()["environment"], ui.inspect()["tasks"]) == ([2, True], ["tock"])
        assert (tmp_path / "here" / "latency").is_dir()
        edits = ({"user_count": "2"}, {"reset_stats": "false"}, {"run_dir": "there"}, {"exclude_tags": "second"})
        assert [ui.send("POST", "/swarm", data=form | edit).status_code for edit in edits] == [200, 400, 400, 400]


@pytest.mark.extended
def test_a_plan_keeps_its_directory_and_stop_timeout(tmp_path: Path) -> None:
    with guarded_ui(tmp_path, *RUN) as ui:
        reply = ui.send("POST", "/swarm", data=START | {"stop_timeout": "900", "run_dir": "here"}).json()
        assert (reply["success"], reply.get("without_effect")) == (True, ["stop_timeout", "run_dir"])
        wait_until(lambda: ui.inspect()["requests"], "requests")
        assert (ui.inspect()["environment"][0], (tmp_path / "here").exists()) == (0, False)


def shown_options(ui: Ui) -> dict[str, Any]:
    page = ui.send("GET", "/").text.partition("window.templateArgs = ")[2]
    options: dict[str, Any] = json.JSONDecoder().raw_decode(page)[0]["extra_options"]
    return options


def test_swarm_refuses_other_options_and_invalid_values(ui: Ui) -> None:
    before = ui.inspect()["options"]
    hidden = before.keys() - shown_options(ui).keys() - {"host", "spawn_rate", "run_time", "profile", "user_classes"}
    assert {"junit_xml", "run_dir", "html_file", "csv_prefix", "web_allowed_hosts", "program"} <= hidden
    for name in (*hidden - {"loglevel"}, "swarmproof_junit_xml", "junitXml"):
        reply = ui.send("POST", "/swarm", data=START | {"colour": "blue", name: "../notes.txt"})
        assert (reply.status_code, reply.json()["success"], name in reply.json()["message"]) == (400, False, True)
    for host in ("postgres://db/?sslkeylogfile=notes.txt", "postgres://db/?ssl%6beylogfile=notes.txt"):
        assert not ui.send("POST", "/swarm", data=START | {"host": host}).json()["success"]
    assert (ui.inspect()["options"], ui.inspect()["state"]) == (before, "ready")


@pytest.mark.extended
def test_no_built_in_field_names_a_file_to_write(tmp_path: Path) -> None:
    scenarios = locustfiles.__path__[0]
    with guarded_ui(tmp_path, "locust", "-f", f"{SCENARIO},{scenarios}") as ui:
        shown = shown_options(ui)
        groups = ui.send("GET", "/swarmproof/form").json()["more"]
    assert [group for group in groups if group["title"] == "Other"] == [], "each needs a field in load.options.table"
    assert {"f00d_timeout", "wait_replicas", "threshold"} <= shown.keys()
    naming = re.compile(r"\b(file|directory|folder|path|program|command)\b")
    assert [name for name, option in shown.items() if naming.search(option["help_text"] or "")] == ["tls_ca"], "is read"


@pytest.mark.parametrize(
    "settings",
    [
        {"user_class_name": "Ticker", "weight": 7, "wait_time": None},
        {"user_class_name": "Ticker", "weight": 7, "host": "postgres://db/?sslkeylogfile=notes.txt"},
        {"user_class_name": "Nobody"},
        {"user_class_name": ["Ticker"]},
        ["Ticker"],
    ],
)
def test_user_sets_no_attribute_that_its_form_does_not_show(ui: Ui, settings: object) -> None:
    assert ui.send("POST", "/user", json=settings).status_code == 400
    assert ui.inspect()["weight"] == 1


@pytest.mark.extended
def test_a_script_starts_and_stops_a_test_under_any_name(tmp_path: Path) -> None:
    form = START | {"colour": "blue", "s3_v10_bucket": "new", "host": "http://127.0.0.2", "run_time": "", "profile": ""}
    with guarded_ui(tmp_path, *LOCUST) as ui:
        headers = {"Host": "loadgen.corp.example"}
        assert ui.send("POST", "/user", json={"user_class_name": "Ticker", "weight": 3}, headers=headers).ok
        assert ui.send("POST", "/swarm", data=form, headers=headers).json()["success"]
        wait_until(lambda: ui.inspect()["requests"], "requests")
        assert ui.send("POST", "/stop", headers=headers).json()["success"]
        facts = ui.inspect()
    assert (facts["state"], facts["weight"]) == ("stopped", 3)
    assert (facts["options"]["colour"], facts["options"]["s3_v10_bucket"]) == ("blue", "new")

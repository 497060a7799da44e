"""The plan for a compose file loads the service that clients use."""

import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new import commands, compose
from swarmproof.commands.new.protocol import NewFilesError

SERVICES = {
    "admin": {"image": "adminer", "ports": [{"target": 8080, "published": "8081"}]},
    "api": {"ports": [{"target": 8000, "published": "9000"}], "depends_on": {"db": {}}},
    "db": {"ports": [{"target": 5432, "published": "5432"}]},
    "proxy": {"ports": [{"target": 443, "published": "443"}, {"target": 80}], "depends_on": {"api": {}}},
}


@pytest.fixture
def model(tmp_path, monkeypatch):
    """Stands in for Docker Compose; tests/systems/compose runs such a plan."""
    found = {"services": SERVICES}
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(compose, "read_model", lambda *_: found)
    Path("compose.yaml").touch()
    return found


def written(name="plan.toml"):
    return tomllib.loads(Path(name).read_text())


@pytest.mark.parametrize(
    ("hint", "host"),
    [
        ("", "http://{proxy:80}"),
        ("http://localhost:9000/v1/", "http://{api:8000}/v1"),
        ("https://localhost", "https://{proxy:443}"),
        ("https://shop.example/v1", "http://{proxy:80}/v1"),
        ("ws://{api:81}", "ws://{api:81}"),
    ],
)
def test_the_host_is_a_service_of_the_run(hint, host):
    assert compose.choose_host(SERVICES, hint, must_match=False)[1] == host


def test_an_existing_locustfile_is_used_and_kept(model):
    Path("locustfile.py").write_text(text := "class A:\n    host = 'http://localhost:9000'\n")
    commands.plan()
    assert (written()["target"], written()["fault"][0]["target"]) == ([{"kind": "compose"}], "api")
    assert Path("locustfile.py").read_text() == text


def test_a_plan_elsewhere_names_the_file_and_its_override(model):
    Path("compose.override.yml").touch()
    Path("load").mkdir()
    commands.plan(output=Path("load/plan.toml"))
    assert written("load/plan.toml")["target"][0]["files"] == ["../compose.yaml", "../compose.override.yml"]
    assert Path("load/locustfile.py").exists()


@pytest.mark.parametrize("option", [{"command": "./serve"}, {"host": "http://localhost:1234"}])
def test_another_server_takes_precedence(model, option):
    Path("pages.py").touch()
    commands.plan(Path("pages.py"), **option)
    assert {"kind": "compose"} not in written().get("target", ())


@pytest.mark.parametrize("services", [{"db": SERVICES["db"]}, {"worker": {}}])
def test_nothing_is_written_without_a_service_to_load(model, services):
    model["services"] = services
    with pytest.raises(NewFilesError):
        commands.plan()
    assert list(Path().iterdir()) == [Path("compose.yaml")]


def test_the_plan_leaves_out_what_cannot_be_isolated_and_awaits_jobs(model):
    engine = {"type": "bind", "source": "/var/run/docker.sock", "target": "/s"}
    model["services"] = SERVICES | {
        "proxy": SERVICES["proxy"] | {"volumes": [engine]},
        "browser": {"ipc": "host"},
        "db-seed": {},
        "seed-loop": {"restart": "always"},
    }
    commands.plan()
    assert written()["target"] == [{"kind": "compose", "exclude": ["browser", "proxy"], "jobs": ["db-seed"]}]
    assert written()["load"]["host"] == "http://{api:8000}"


def test_a_problem_of_a_needed_service_is_left_to_the_user(model, capsys):
    model["services"] = SERVICES | {"db": SERVICES["db"] | {"privileged": True}}
    commands.plan()
    assert "exclude" not in written()["target"][0]
    assert "services.db.privileged" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("other", "host"),
    [({"search": {"ports": [{"target": 9200, "published": "9200"}]}}, "http://{search:9200}"), ({}, "tcp://{a:5000}")],
)
@pytest.mark.parametrize("image", ["logstash:7.16.1", "apache/kafka", "confluentinc/cp-kafka:7"])
def test_http_is_not_aimed_at_a_broker(image, other, host):
    services = {"a": {"image": image, "ports": [{"target": 5000, "published": "5000"}]}, **other}
    assert compose.choose_host(services, "", must_match=False)[1] == host


def test_the_plan_has_a_ramp_and_a_warm_up_but_no_run_time_or_limit(model):
    commands.plan()
    assert written()["load"].keys() == {"locustfile", "host", "users", "spawn_rate", "warm_up", "login_wait"}
    assert written()["thresholds"] == {}

"""An option of a scenario or of the extension is read by the test's users, or is refused."""

import json
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import locust
import pytest

import swarmproof
from swarmproof.load.options.option import Scope
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.process.preparation.idle_options import idle_options
from swarmproof.supervisor.launcher.scenarios import find_scenario, scenario_names
from tests.support.programs import LOCUST

ROOT = Path(swarmproof.__file__).parent.parent
#: Read when a test starts or ends, or when a host needs them, and not when a user is created.
READ_LATER = {"f00d_metrics_port", "performance_report", "keep_data", "no_preflight", "catch_up", "store_password"}
#: Creates each user class of a scenario alone, and prints the options that it neither reads nor refuses.
PROBE = """
import json, sys, locust
from locust import argument_parser, env
from locust.util.load_locustfile import load_locustfile
from swarmproof.load.options.offers import offered, offered_by
from swarmproof.load.startup import unread_options as options

class Watched:
    def __init__(self, values):
        vars(self).update(values)
    def __getattribute__(self, name):
        read.add(name)
        return object.__getattribute__(self, name)

read, ignored = set(), {}
classes = load_locustfile(sys.argv[1])[0]
defaults = vars(argument_parser.get_parser(default_config_files=[]).parse_args([]))
dependent = [one.name for one in offered.values() if one.needs]
for user in classes.values():
    def environment(**changes):
        host = "kv://127.0.0.1:1" if "store" in sys.argv[1] else None
        return env.Environment(user_classes=[user], parsed_options=Watched(defaults | changes), host=host)
    read.clear()
    user(environment())
    unread = set(offered_by) - read - set(options.OF_ALL_USERS)
    changed = {name: environment(**{name: "other"}) for name in unread}
    ignored[user.__name__] = [name for name in unread if not list(options.without_effect(changed[name]))]
    read_to_refuse = ("byte_order", "frame_byte_order", "field_bytes") if user.__name__ == "BadEnvelope" else ()
    for name in set(offered_by) - unread - {*dependent, "tls_ca", *read_to_refuse}:
        assert not list(options.without_effect(environment(**{name: "other"}))), (user, name)
print(json.dumps(ignored))
"""
TAGGED = """
from locust import User, constant, events, tag, task
{imports}

class Visitor(User):
    wait_time = constant(0.1)

    @task
    def look(self):
        self.environment.events.request.fire(request_type="GET", name="/", response_time=1, response_length=0)

@events.init.add_listener
def add_a_task(**_):
    Visitor.tasks.append(tag("late")(lambda user: None))
"""


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(
    "scenario",
    [
        one if one in ("mixed", "store_kv") else pytest.param(one, marks=pytest.mark.extended)
        for one in scenario_names()
    ],
)
def test_a_built_in_user_reads_or_refuses_every_option_of_its_scenario(scenario):
    done = subprocess.run(
        [sys.executable, "-c", PROBE, find_scenario(scenario)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert {name for names in json.loads(done.stdout).values() for name in names} <= READ_LATER


def test_something_reads_each_of_the_remaining_options():
    sources = [file.read_text() for folder in ("swarmproof", "users") for file in (ROOT / folder).rglob("*.py")]
    of_extension = {name for name, option in OPTIONS.items() if option.scope is not Scope.OFFERED}
    assert {"threshold", "tolerate", "max_names"} <= of_extension
    for name in of_extension | READ_LATER:
        assert any(re.search(rf'(own_option|options\.value)\([^()]*, "{name}"', text) for text in sources), name


def idle(classes, **given):
    parsed = SimpleNamespace(**{"tags": None, "exclude_tags": None, "headless": True} | given)
    environment = SimpleNamespace(
        parsed_options=parsed, user_classes=classes, available_user_classes=None, host=given.get("host")
    )
    environment.shape_class, environment.runner, environment.stop_timeout = given.get("shape"), None, 0
    return [sentence.split()[0].rstrip(":") for sentence in idle_options(environment)]


def test_a_tag_must_be_that_of_a_task():
    class Inner(locust.TaskSet):
        @locust.tag("buy")
        @locust.task
        def buy(self):
            pass

    Inner.tasks.append(Inner)

    class Visitor(locust.User):
        tasks = (Inner,)

    assert idle([Visitor], tags=["buy"], exclude_tags=["buy"]) == []
    assert idle([Visitor], tags=["buy", "by"], exclude_tags=["bye"]) == ["--tags", "--exclude-tags"]


@pytest.mark.parametrize(
    ("given", "refused"),
    [
        ({"host": "ws://127.0.0.1:1", "tls_ca": "ca.pem"}, ["--tls-ca"]),
        ({"host": "wss://127.0.0.1:1", "tls_ca": "ca.pem"}, []),
        ({"host": "ws://127.0.0.1:1", "tls_ca": "ca.pem", "headless": False}, []),
        ({"arrivals": "poisson"}, ["--arrivals"]),
        ({"arrivals": "poisson", "rate": "5"}, []),
        ({"max_lateness": 1.0, "shape": locust.LoadTestShape}, []),
        ({"breaker_reset": 5.0}, ["--breaker-reset"]),
        ({"metrics_host": "127.0.0.2"}, ["--metrics-host"]),
        ({"metrics_host": "127.0.0.2", "metrics_port": "0"}, []),
    ],
)
def test_an_option_is_refused_without_what_it_needs(given, refused):
    from swarmproof.users.websocket.echo import WebSocketEchoUser

    assert idle([WebSocketEchoUser], **given) == refused


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--exclude-tags lat --threshold p99<1s", 1),
        pytest.param("--exclude-tags late --threshold p99<1s", 0, marks=pytest.mark.extended),
        pytest.param("--exclude-tags lat", 0, marks=pytest.mark.extended),
    ],
)
def test_plain_locust_refuses_a_mistyped_tag_unless_it_is_a_plain_load_test(tmp_path, options, code):
    (tmp_path / "locustfile.py").write_text(TAGGED.format(imports="from swarmproof.load.process import always_record"))
    arguments = ["--headless", "-u1", "-t1s", *options.split()]
    done = LOCUST.run(*arguments, cwd=tmp_path, timeout=60)
    assert (done.returncode, "'lat'" in done.stderr) == (code, "late" not in options), done.stderr


def test_the_rate_of_a_load_reads_the_options_of_arrivals():
    class Arriving(locust.User):
        load = swarmproof.Load(rate=5)

    assert swarmproof.RateShape  # its import offers the options, as Locust's parser would
    assert idle([Arriving], arrivals="poisson", rate_counts="tasks") == ["--rate-counts"]

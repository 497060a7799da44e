"""What a run would share with the user's real stack is isolated or refused. No engine is needed."""

import io
import json
import os
import tarfile
import tempfile
from contextlib import contextmanager, nullcontext
from pathlib import Path

import pytest

from swarmproof.core.redaction.known import forget, redact
from swarmproof.faults.selection import Service, resolve
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.systems.compose import config
from swarmproof.systems.compose.engine import EngineError, find_engine
from swarmproof.systems.compose.files.definition import Definition, NotIsolatable
from swarmproof.systems.compose.files.isolation import isolate
from swarmproof.systems.compose.files.mounts import archive
from swarmproof.systems.compose.logs import copy_redacted
from swarmproof.systems.compose.routing import routes_of
from swarmproof.targets.references import Fields, expand
from tests.targets.compose_models import bind, model


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *((key, "host") for key in ("network_mode", "pid", "ipc", "uts", "cgroup", "userns_mode")),
        *((key, "container:real") for key in ("network_mode", "pid", "ipc")),
        *((key, True) for key in ("privileged", "use_api_socket", "key_of_a_later_version")),
        ("network_mode", "bridge"),
        ("volumes_from", ["container:real"]),
        ("external_links", ["real"]),
        ("devices", [{"source": "/dev/example"}]),
        ("cap_add", ["NET_ADMIN", "SYS_TIME"]),
        ("security_opt", ["seccomp=unconfined"]),
        ("provider", {"type": "cloud"}),
        ("post_start", [{"command": ["true"], "privileged": True}]),
        ("build", {"network": "host"}),
        ("deploy", {"resources": {"reservations": {"devices": [{"count": 1}]}}}),
        ("networks", {"default": {"ipv4_address": "192.0.2.1"}}),
    ],
)
def test_a_shared_setting_is_refused_by_its_path(tmp_path, key, value):
    with pytest.raises(ValueError, match=rf"services\.web\.{key}"):
        Definition(model({key: value}), tmp_path, {})


@pytest.mark.parametrize("source", ["folder", "folder/pipe", "link"])
def test_a_special_file_is_refused_even_if_read_only(tmp_path, source):
    (tmp_path / "folder").mkdir()
    os.mkfifo(tmp_path / "folder/pipe")
    (tmp_path / "link").symlink_to("folder/pipe")
    with pytest.raises(ValueError, match=r"services\.web\.volumes"):
        Definition(model({"volumes": [bind(tmp_path / source, read_only=True)]}), tmp_path, {})
    with pytest.raises(ValueError, match=r"secrets\.key\.file"):
        Definition(model({}, secrets={"key": {"file": str(tmp_path / source)}}), tmp_path, {})


def test_no_name_of_the_real_stack_remains(tmp_path):
    (tmp_path / "file").touch()
    service = {
        "image": "REAL",
        "build": {"context": ".", "tags": ["REAL:1"], "cache_to": ["REAL"]},
        "labels": {"traefik.http.routers": "REAL"},
        "logging": {"driver": "REAL"},
        "pull_policy": "always",
        "scale": 2,
        "ports": [{"target": 80, "published": "REAL"}],
        "volumes": [bind(tmp_path), bind(tmp_path / "REAL"), bind(tmp_path / "file", bind={"selinux": "REAL"})],
    }
    shared = {"name": "REAL", "external": True, "driver_opts": {"device": "REAL"}}
    given = model(service, name="REAL", volumes={"data": shared}, networks={"default": {**shared, "ipam": "REAL"}})
    own = isolate(Definition(given, tmp_path, {}), "run", {"mark": "1"}, {"web1": {80: 1}, "web2": {80: 2}})
    aliases = own["services"]["web"]["networks"]["default"].pop("aliases")  # they exist only in the run's networks
    assert aliases == ["web", "REAL-web-1", "web.REAL", "REAL-web-1.REAL"]
    assert "REAL-web-2" in own["services"]["web-replica-2"]["networks"]["default"].pop("aliases")
    assert not any(word in json.dumps(own) for word in ("REAL", "external", "always"))
    assert [entry["labels"].pop("traefik.enable") for entry in own["services"].values()] == ["false", "false"]
    assert all(
        one["labels"] == {"mark": "1"} for key in ("services", "networks", "volumes") for one in own[key].values()
    )
    assert [one["ports"][0]["published"] for one in own["services"].values()] == ["1", "2"]
    mounts = [(one["type"], one["read_only"]) for one in own["services"]["web"]["volumes"]]
    assert mounts == [("volume", False), ("volume", False), ("bind", True)]


def test_the_copy_keeps_the_restrictions(tmp_path):
    bridge = "com.docker.network.bridge."
    closed = {bridge + "enable_ip_masquerade": "false", bridge + "gateway_mode_ipv4": "isolated"}
    opened = {bridge + "name": "real", bridge + "gateway_mode_ipv4": "routed"}
    limits = {"cap_drop": ["ALL"], "read_only": True, "security_opt": ["no-new-privileges"], "user": "1"}
    service = {
        "labels": {"traefik.http.routers.web.middlewares": "login", "updater.enable": "false"},
        "ports": [{"target": 80, "published": "80", "host_ip": "192.0.2.1"}],
        "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
    }
    networks = {"default": {"driver_opts": opened}, "back": {"internal": True, "driver_opts": closed}}
    given = model(service | limits, networks=networks, volumes={"data": {"driver_opts": {"o": "bind,ro"}}})
    copy = isolate(Definition(given, tmp_path, {}), "run", {}, {"web": {80: 1}})
    web = copy["services"]["web"]
    assert networks["back"].items() <= copy["networks"]["back"].items()
    assert copy["networks"]["default"]["driver_opts"] == {}
    assert limits.items() <= web.items()
    assert web["labels"] == {"traefik.enable": "false", "updater.enable": "false"}
    assert (web["ports"][0]["host_ip"], web["volumes"][0]["read_only"]) == ("127.0.0.1", True)
    with pytest.raises(ValueError, match=r"networks\.default\.driver_opts"):
        Definition(model({}, networks={"default": {"driver_opts": {bridge + "later_option": "1"}}}), tmp_path, {})


def test_a_copy_has_files_and_links_but_no_pipes(tmp_path):
    (tmp_path / "file").write_bytes(data := bytes(range(251)) * 3000)
    (tmp_path / "link").symlink_to("..")
    os.mkfifo(tmp_path / "pipe")
    with tarfile.open(fileobj=io.BytesIO(b"".join(archive(tmp_path, "copy")))) as copy:
        assert sorted(copy.getnames()) == ["copy", "copy/file", "copy/link"]
        assert copy.extractfile("copy/file").read() == data


def test_a_secret_split_between_chunks_is_hidden(tmp_path, request):
    request.addfinalizer(forget)
    Definition(model({"environment": {"DB_PASSWORD": "hunter2$$Xy9"}}), tmp_path, {})
    copy_redacted([(1, b"got hunt"), (2, b"other\n"), (1, b"er2$Xy9")], tmp_path / "log")
    assert (tmp_path / "log").read_text() == "other\ngot ***\n"


def test_a_remote_or_absent_engine_is_an_error(tmp_path):
    with pytest.raises(EngineError, match="another machine"):
        find_engine({"DOCKER_HOST": "ssh://example.invalid"})
    with pytest.raises(EngineError, match="no container engine"):
        find_engine({"DOCKER_HOST": f"unix://{tmp_path}/none"}).ping()


@pytest.mark.parametrize(
    ("host", "hint"),
    [
        ("{webb:80}", "'web'"),
        ("{web.host}", "{web:PORT}"),
        ("{web:70000}", "65535"),
    ],
)
def test_a_host_that_would_miss_the_run_is_refused(monkeypatch, tmp_path, host, hint):
    monkeypatch.setattr(config, "read_model", lambda *_: model({"ports": [{"target": 80, "published": "8080"}]}))
    plan = '[[target]]\nkind = "compose"\n[load]\nlocustfile = "users.py"\nhost = "http://%s"'
    assert parse_plan(plan % "{web:81}", "plan", tmp_path).target[-1].name == "web"
    with pytest.raises(PlanError) as refused:
        parse_plan(plan % host, "plan", tmp_path)
    assert hint in str(refused.value)


def test_only_the_ports_of_containers_are_replaced():
    targets = {"web": Fields({"web:80": "127.0.0.1:5"})}
    assert expand("{web:80} ${web:80} {width:80}", targets) == "127.0.0.1:5 ${web:80} {width:80}"


def test_a_compose_file_is_not_a_plan(tmp_path):
    (tmp_path / "docker-compose.yml").write_text("services:\n  web: {image: app}\n")
    with pytest.raises(PlanError, match="swarmproof new plan"):
        load_plan(str(tmp_path / "docker-compose.yml"))


@pytest.mark.parametrize("is_cluster", [False, True])
def test_a_service_named_like_a_node_number_is_selected_by_name(is_cluster):
    assert resolve([Service("db", ["node0", "node1"], is_cluster)], "node1") == ([0], "node1")


@pytest.mark.parametrize("command", ["docker compose run web x", "docker exec real-web x"])
def test_a_command_for_the_real_stack_is_refused(monkeypatch, tmp_path, command):
    web = {"container_name": "real-web", "ports": [{"target": 80, "published": "8080"}]}
    monkeypatch.setattr(config, "read_model", lambda *_: model(web))
    plan = '[load]\nlocustfile = "users.py"\n[[target]]\nkind = "compose"\nnodes = ["web"]\n'
    assert parse_plan(plan + 'init = "docker compose exec web x"', "plan", tmp_path).target[-1].cluster_size == 1
    for key in ("init", '[[fault]]\nkind = "command"\nat = "1s"\ncommand', '[[target]]\nkind = "command"\ncommand'):
        with pytest.raises(PlanError, match="real stack"):
            parse_plan(f'{plan}{key} = "{command}"', "plan", tmp_path)


def test_a_published_address_is_refused_only_where_it_is_not_redirected(monkeypatch, tmp_path):
    monkeypatch.setattr(config, "read_model", lambda *_: model({"ports": [{"target": 80, "published": "8080"}]}))
    plan = '[load]\nlocustfile = "u.py"\nhost = "http://localhost:8080"\n[[target]]\nkind = "compose"\n'
    command = 'kind = "command"\ncommand = "x http://localhost:8080"\n'
    compose = parse_plan(f"{plan}[[target]]\n{command}", "plan", tmp_path).target[0]
    assert compose.definition.services["web"].used == [80]
    with pytest.raises(PlanError, match="real stack"):
        parse_plan(f'{plan}[[fault]]\nat = "1s"\n{command}', "plan", tmp_path)


def test_every_published_port_has_a_route(tmp_path):
    ports = [{"target": 80, "published": "8080-8082"}, {"target": 53, "published": "53", "protocol": "udp"}]
    real = model({"ports": [{"target": 81, "published": "81"}, {"target": 82}]})
    real["services"]["admin"] = {"ports": [{"target": 80, "published": "8080"}, {"target": 80, "published": "9000"}]}
    routes = routes_of(Definition(model({"ports": ports, "scale": 2}), tmp_path, {}, real_models=[real]))
    assert {(one.protocol, one.port): (one.instance, one.inner) for one in routes} == {
        ("tcp", 8080): ("web1", 80),
        ("tcp", 8081): ("web2", 80),
        ("tcp", 8082): ("web1", 80),
        ("udp", 53): ("web1", 53),
        ("tcp", 81): ("web1", 81),
        ("tcp", 9000): ("", 80),
    }


def test_an_excluded_service_takes_its_problems_along(monkeypatch, tmp_path):
    given = model({"depends_on": {"tool": {}}, "links": ["tool:x"]}, secrets={"key": {"external": True}})
    given["services"]["tool"] = {"image": "tool", "privileged": True, "secrets": [{"source": "key"}]}
    monkeypatch.setattr(config, "read_model", lambda *_: given)
    plan = '[load]\nlocustfile = "u.py"\n[[target]]\nkind = "compose"\nexclude = [%s]'
    assert [one.name for one in parse_plan(plan % '"tool"', "plan", tmp_path).target[1:]] == ["web"]
    for excluded, hint in (("", 'exclude = ["tool"]'), ('"toll"', "'toll'")):
        with pytest.raises(PlanError) as refused:
            parse_plan(plan % excluded, "plan", tmp_path)
        assert hint in str(refused.value)


def test_an_image_that_many_services_build_is_one_problem(tmp_path):
    given = model({"build": {"dockerfile_inline": "FROM base"}})
    given["services"] |= {f"s{n}": {"image": "base", "build": {"dockerfile_inline": "FROM x"}} for n in range(19)}
    with pytest.raises(ValueError, match=r"services\.web\.build") as refused:
        Definition(given, tmp_path, {})
    assert len(str(refused.value)) < 400


ADMIN = {
    "container_name": "console",
    "ports": [{"target": 80, "published": "9000-9005"}, {"target": 5432, "published": "5432", "host_ip": "192.0.2.1"}],
}
REAL = {"name": "shop", "services": {"admin": ADMIN}, "volumes": {"data": {"name": "shop_data"}}}


@pytest.mark.parametrize(
    ("real", "harmless"),
    [
        ("x http://LOCALHOST:9003", "x http://localhost:9006"),
        ("x 127.0.0.2:9000", "x example.invalid:9000"),
        ("x postgres://app@192.0.2.1/shop", "x postgres://app@192.0.2.10/shop"),
        ("docker stop console", "docker stop other"),
        ("docker stop shop-admin-1", "docker stop other-admin-1"),
        ("docker run --volume=shop_data:/data x", "docker run --volume=other:/data x"),
    ],
)
def test_services_that_are_not_selected_are_guarded(monkeypatch, tmp_path, real, harmless):
    monkeypatch.setattr(config, "read_model", lambda *_: model({}))
    monkeypatch.setattr(config, "read_real_models", lambda *_: [REAL])
    plan = '[load]\nlocustfile = "u.py"\n[[target]]\nkind = "compose"\n[[target]]\nkind = "command"\ncommand = "%s"'
    parse_plan(plan % harmless, "plan", tmp_path)
    with pytest.raises(PlanError, match="real stack"):
        parse_plan(plan % real, "plan", tmp_path)


@pytest.mark.parametrize("host", ["host.docker.internal", "outside", "192.0.2.1"])
def test_a_container_may_not_use_a_port_of_the_real_stack(tmp_path, host):
    web = {"extra_hosts": ["outside=host-gateway"], "command": [f"{host}:1234", "localhost:5432"]}
    Definition(model(web), tmp_path, {}, real_models=[REAL])
    Definition(model(web | {"environment": {"MAIL_HOST": host, "DB_PORT": "5432"}}), tmp_path, {}, real_models=[REAL])
    for environment in ({"DB": f"{host}:5432"}, {"PGHOST": host, "PGPORT": "5432"}):
        with pytest.raises(ValueError, match=r"services\.web\.environment.*admin:5432"):
            Definition(model(web | {"environment": environment}), tmp_path, {}, real_models=[REAL])


@contextmanager
def unprivileged_folder():
    """Root can read everything, and only root can enter its tmp_path."""
    user = os.geteuid()
    os.seteuid(user or 65534)
    try:
        with tempfile.TemporaryDirectory() as folder:
            yield Path(folder).resolve()
    finally:
        os.seteuid(user)


def test_a_refusal_belongs_to_its_service_whatever_the_others_are_called(tmp_path):
    services = {"web": {"image": "a", "deploy": {"unknown": 1}}, "web.deploy": {"image": "b"}}
    with pytest.raises(NotIsolatable) as refused:
        Definition(model({}) | {"services": services}, tmp_path, {})
    assert list(refused.value.services) == ["web"]


@pytest.mark.parametrize("mounted", [".", "pgdata"])
@pytest.mark.parametrize("unreadable", ["pgdata", "pgdata/table"])
def test_an_unreadable_folder_can_start_empty(mounted, unreadable):
    with unprivileged_folder() as home:
        (home / "pgdata").mkdir()
        (home / "pgdata/table").write_text("rows")
        (home / unreadable).chmod(0)
        given = model({"volumes": [bind(home / mounted)]})
        with pytest.raises(NotIsolatable, match=r'empty = \["pgdata"\]') as refused:
            Definition(given, home, {})
        assert [(problem.service, problem.empty) for problem in refused.value.problems] == [
            (*given["services"], "pgdata")
        ]
        with pytest.raises(ValueError, match=r"^empty: .*pgdate"):
            Definition(given, home, {}, empty=["pgdate"])
        definition = Definition(given, home, {}, empty=["pgdata"])
        data = b"".join(archive(*definition.copied, "copy", definition.empty))
    with tarfile.open(fileobj=io.BytesIO(data)) as copy:
        assert copy.getnames() == (["copy", "copy/pgdata"] if mounted == "." else ["copy"])


@pytest.mark.parametrize(
    ("dockerfile", "build", "is_refused"),
    [
        ("FROM shop-base", {}, True),
        ("from --platform=$P \\\n# why\n docker.io/library/shop-base:latest as one", {}, True),
        ('ARG BASE="x"\nFROM ${BASE}:${TAG:-1}', {"args": {"BASE": "base"}}, True),
        ("FROM x\nCOPY --from=base:1 / /", {}, True),
        ("FROM x\nRUN --mount=from=base:1,target=/x true", {}, True),
        ("", {"dockerfile_inline": "ARG B=base:1\nFROM $$B"}, True),
        ("FROM x", {"additional_contexts": {"x": "docker-image://base:1"}}, True),
        ("FROM shop-base", {"additional_contexts": {"shop-base": "service:base"}}, False),
        ("FROM x AS shop-base\nFROM shop-base", {}, False),
        ("# FROM base:1\nFROM base:2\nRUN mail --from=base:1", {}, False),
        ("FROM app", {}, False),
    ],
)
def test_a_build_on_the_image_of_another_service_is_refused(tmp_path, dockerfile, build, is_refused):
    (tmp_path / "Dockerfile").write_text(dockerfile)
    given = model({"build": {"context": str(tmp_path), **build}})
    given["services"]["base"] = {"build": {"dockerfile_inline": "FROM x", "tags": ["base:1"]}}
    with pytest.raises(ValueError, match=r"services\.web\.build") if is_refused else nullcontext():
        Definition(given, tmp_path, {}, real_models=[REAL])


def test_the_default_name_of_a_built_image_means_the_image_of_the_run(tmp_path):
    given = model({"image": "shop-base"})
    given["services"]["base"] = {"build": {"context": str(tmp_path)}}
    own = isolate(Definition(given, tmp_path, {}, real_models=[REAL]), "run", {}, {"web": {}, "base": {}})
    assert {one["image"] for one in own["services"].values()} == {"run-1"}


def test_the_secrets_of_hooks_builds_and_configs_are_hidden(tmp_path, request):
    request.addfinalizer(forget)
    values = [f"Zx81kkqPPa7{number}" for number in range(5)]
    (tmp_path / "settings").write_text(f"password={values[0]}\n")
    hook = {"command": ["login", "--password", values[1]], "environment": {"API_TOKEN": values[2]}}
    web = {"post_start": [hook], "build": {"context": f"https://git:{values[3]}@example.invalid/app.git"}}
    configs = {"a": {"file": str(tmp_path / "settings")}, "b": {"environment": "B"}}
    Definition(model(web, configs=configs), tmp_path, {"B": f"password={values[4]}"})
    assert [redact(value) for value in values] == ["***"] * 5

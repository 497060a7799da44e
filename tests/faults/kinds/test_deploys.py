"""Deploys to a command under load, compared with the application's own log of what each version served."""

import json
import sys
import tomllib

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.faults.scheduling.engine import FaultEngine
from swarmproof.records.run.deploys import MIGRATION, ROLLBACK, ROLLOUT, Deploy, InstanceRun, Phase
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.run.service_kinds import BROKEN_VERSION
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.search.variants import BasePlan
from tests.faults.kinds.deploy_plans import APP, plan
from tests.faults.kinds.deploy_runs import Run, assert_versions_match
from tests.support.real_runs import real_run

SECRET = "zQ8-vault-Xk29fLw"


def migrating(how):
    return f'env = {{ VERSION = "2" }}\nmigrate = "{APP} migrate . {how}"\ninterval = "1.2s"\n'


NO_FAILURES = '[thresholds]\nfail_ratio = "< 0.1%"'


@pytest.mark.further
def test_a_compatible_migration_and_rollback_are_recorded_as_the_application_saw_them(tmp_path, monkeypatch):
    monkeypatch.setenv("VAULT", SECRET)
    fault = migrating("add").replace(" }", ', API_TOKEN = "{env.VAULT}" }') + 'rollback_after = "2s"'
    run = Run(tmp_path, plan(fault, more=NO_FAILURES), "--markdown=summary.md")
    assert run.code == EXIT_VALID, run.output
    (record,) = run.faults
    deploy, served = record.deploy, run.served
    assert [(one.name, one.is_complete) for one in deploy.phases] == [
        (MIGRATION, True),
        (ROLLOUT, True),
        (ROLLBACK, True),
    ]
    migrated_ns, _, version = (tmp_path / "migrated").read_text().split()
    assert deploy.phases[0].from_ns < int(migrated_ns) < deploy.phases[0].to_ns
    assert version == "2", "it has the new environment"
    assert {one.status for one in served} == {201}
    assert_versions_match(deploy, served)
    assert len(deploy.side_by_side(served[-1].at_ns)) == 2
    for text in (run.output, run.directory.file("report.html").read_text()):
        assert all(words in text for words in ("side by side", "migration of app", "rollback of app"))
    assert "\nfault " in (tmp_path / "summary.md").read_text()
    assert SECRET not in run.output
    assert not run.files_with(SECRET)


@pytest.mark.further
def test_a_migration_that_breaks_the_old_version_fails_the_run(tmp_path):
    until_an_order_fails = "until grep -q ' 500$' served; do sleep 0.1; done"
    (tmp_path / "migrate.sh").write_text(f"{APP} migrate . rename && {until_an_order_fails}")
    fault = 'env = { VERSION = "2" }\nmigrate = "sh migrate.sh"\ninterval = "1.2s"'
    run = Run(tmp_path, plan(fault, more=NO_FAILURES))
    failed = [one for one in run.served if one.status == 500]
    assert {one.version for one in failed} == {"1"}
    assert run.code == EXIT_THRESHOLD, run.output
    assert {row["name"]: row["failed"] for row in run.check("liveness")["evidence"]["requests"]}["POST /orders"] == len(
        failed
    )


@pytest.mark.further
def test_a_restart_never_overlaps_and_a_later_kill_keeps_the_new_version(tmp_path):
    kill = '[[fault]]\nkind = "kill"\ntarget = "app1"\nafter_operations = 400\nrestart_after = "0.1s"'
    fault = f'command = "{APP} serve {{port}} . 3-{{name}}"'
    run = Run(tmp_path, plan(fault, kind="restart", more=kill))
    assert run.code == EXIT_VALID, run.output
    deployed, killed = run.faults
    assert not deployed.deploy.side_by_side(killed.healed_ns)
    assert {one.version for one in run.served if one.at_ns > deployed.healed_ns} == {"3-app1", "3-app2"}
    assert "3-app1" in {one.version for one in run.served if one.at_ns > killed.healed_ns}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("fault", "keys", "words"),
    [
        ('env = { VERSION = "broken" }', {}, "no setting PAYMENTS_URL"),
        ('env = { VERSION = "broken" }', {"kind": "restart"}, "no setting PAYMENTS_URL"),
        ('command = "sleep 99"\nready_within = "1s"', {}, "within 1 s"),
        (migrating("fail"), {}, "relation orders is locked"),
        ('migrate = "sleep 99"\nmigrate_within = "0.5s"', {}, "migrate_within"),
    ],
)
def test_a_version_that_never_serves_is_unknown_and_the_old_one_goes_on(tmp_path, fault, keys, words):
    run = Run(tmp_path, plan(fault, **keys))
    assert (run.code, run.check("faults")["verdict"]) == (EXIT_UNKNOWN, "unknown"), run.output
    assert words in run.check("faults")["reason"]
    finding, *_ = run.directory.read_json("verdict.json")["findings"]
    assert ("migration" in finding["next_step"]) == ("migrate" in fault)
    assert {one.version for one in run.served} == {"1"}
    late = {one.instance for one in run.served if one.at_ns > run.faults[0].healed_ns}
    assert late == {one.instance for one in run.served}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ('env = { VERSION = "3" }\nrollback_after = "60s"', "before the rollback"),
        ('env = { VERSION = "3" }\ninterval = "60s"', "before the turn of app2"),
    ],
)
def test_a_deploy_that_is_cut_short_is_unknown(tmp_path, fault, words):
    run = Run(tmp_path, plan(fault, run_time="10s"))
    assert run.code == EXIT_UNKNOWN, run.output
    assert words in run.check("faults")["reason"]


@pytest.mark.extended
@pytest.mark.parametrize(("wait", "target"), [("interval", "app"), ("rollback_after", "app2")])
def test_a_new_instance_that_exits_later_stops_the_deploy_at_once(tmp_path, wait, target):
    run = Run(tmp_path, plan(f'env = {{ VERSION = "crashing" }}\n{wait} = "40s"', target=target, more=NO_FAILURES))
    assert (run.code, run.check("faults")["verdict"]) == (EXIT_UNKNOWN, "unknown"), run.output
    (record,) = run.faults
    new = [one for one in run.served if one.version == "crashing"]
    assert len({one.instance for one in new}) == 1
    ((_, overlap_end_ns),) = record.deploy.side_by_side(run.served[-1].at_ns)
    rollback = record.deploy.phase(ROLLBACK)
    assert new[-1].at_ns < overlap_end_ns <= rollback.from_ns < new[-1].at_ns + 5e9
    assert rollback.is_complete
    late = {(one.instance, one.version) for one in run.served if one.at_ns > record.healed_ns}
    assert late == {(one.instance, "1") for one in run.served}


@pytest.mark.further
@pytest.mark.extended(keep=['no-orders-rollback_after = "4s"'])
@pytest.mark.parametrize(
    ("version", "option"), [("no-orders", 'rollback_after = "4s"'), ("failing", 'ready_within = "14s"')]
)
def test_a_version_that_only_fails_is_invalid_although_it_was_rolled_back(tmp_path, version, option):
    run = Run(tmp_path, plan(f'env = {{ VERSION = "{version}" }}\n{option}', kind="restart"))
    assert {(one.version, one.status) for one in run.served} == {("1", 201), (version, 500)}
    assert run.served[-1].version == "1"
    assert (run.code, run.main_finding) == (EXIT_INVALID, BROKEN_VERSION), run.output


@pytest.mark.extended
def test_smoke_tests_are_not_the_load_of_a_canary(tmp_path):
    fetch = f"{sys.executable} -c 'import sys, urllib.request as r; r.urlopen(sys.argv[1])' {{app2.url}}"
    smoke = '[[fault]]\nkind = "command"\ntarget = "smoke"\nafter_operations = 350\nfor = "2s"\n'
    smoke += "".join(f'{key} = "{fetch}"\n' for key in ("command", "check", "heal"))
    run = Run(tmp_path, plan('env = { VERSION = "3" }', target="app2", urls="{app1.url}", more=smoke))
    assert {one.version for one in run.served} == {"1"}
    assert run.faults[1].figures["quiet_from_s"] + 1 < run.faults[1].figures["quiet_until_s"]
    assert (run.code, run.check("faults")["verdict"]) == (EXIT_UNKNOWN, "unknown"), run.output
    assert "received no traffic" in run.check("faults")["reason"]


@pytest.mark.extended
def test_a_deploy_that_changes_nothing_is_not_tested(tmp_path, monkeypatch):
    monkeypatch.setenv("RELEASE", "7")  # the old version inherits it
    same = Run(tmp_path, plan(f'command = "{APP} serve {{port}} ."\nenv = {{ RELEASE = "7" }}'))
    assert same.code == EXIT_HARNESS, same.output
    assert not (tmp_path / "served").exists()
    change = 'env = { VERSION = "3" }'
    twice = Run(
        tmp_path, plan(change, more=f'[[fault]]\nkind = "restart"\ntarget = "app"\nafter_operations = 350\n{change}')
    )
    assert twice.code == EXIT_UNKNOWN, twice.output
    assert {fault.id: fault.took_effect for fault in twice.faults} == {1: True, 2: False}


@pytest.mark.extended
def test_shrink_keeps_a_deploy_without_its_secrets(tmp_path, monkeypatch):
    monkeypatch.setenv("VAULT", SECRET)
    fault = 'env = { VERSION = "no-orders", API_TOKEN = "{env.VAULT}", DB_PASSWORD = "hunter-Two-22" }'
    run = Run(tmp_path, plan(fault, run_time="12s", more="[evidence]\nrecovery_within_s = 1"))
    assert run.check("liveness")["verdict"] == "invalid", run.output
    done = real_run(tmp_path, "runs/latest", "--for=60s", "--write=small.toml", command="shrink")
    (table,) = tomllib.loads((tmp_path / "small.toml").read_text())["fault"]
    assert table["env"] == {"VERSION": "no-orders", "API_TOKEN": "{env.VAULT}", "DB_PASSWORD": "***"}
    for secret in (SECRET, "hunter-Two-22"):
        assert secret not in done.stdout + done.stderr
        assert not run.files_with(secret)


@pytest.mark.parametrize(
    ("fault", "keys", "words"),
    [
        ('image = "app:2"', {}, "does not apply to a command"),
        ('image = "../x"', {}, "not a name"),
        ('command = "x {ap.url}"', {}, "unknown reference"),
        ('env = { A = "{app.url}" }', {}, "has 2 instances"),
        ('migrate = "x {files}"', {}, "has no `files`"),
        ('migrate = "a && b"', {}, "needs a shell"),
        ('command = "A=1 x"', {}, "no shell runs it"),
        ('command = ""', {}, "empty"),
        ("env = {}", {}, "table of strings"),
        ("env = { A = 1 }", {}, "table of strings"),
        ('env = "A=1"', {}, "table of strings"),
        ('rollback_after = "5s"', {}, "nothing to roll back"),
        ('env = { A = "1" }\nrollback_after = "1s"', {}, "at least 2"),
        ('migrate_within = "5s"', {}, "needs `migrate`"),
        ('env = { A = "1" }\nevery = "2s"', {"when": 'at = "1.5s"'}, "second time"),
        ('env = { A = "1" }', {"kind": "kill"}, "deploy a new version"),
        ('migrate = "x"', {"target": "raft", "more": '[[target]]\nkind = "raft"'}, "kind raft"),
    ],
)
def test_a_deploy_that_cannot_work_is_refused(fault, keys, words):
    with pytest.raises(PlanError, match=words):
        parse_plan(plan(fault, **keys), "plan")


@pytest.mark.parametrize("kind", ["restart", "rolling-restart", "rollout"])
@pytest.mark.parametrize(("option", "value"), [("command", '"x"'), ("env", '{A="x"}'), ("migrate", '"x"')])
def test_only_a_plan_can_deploy(kind, option, value):
    for text in (f"{option}={value}", f"{option.upper()}=x", "image=x"):
        with pytest.raises(FaultMistake, match="plan file"):
            parse_fault(f"{kind} app @0s {text}")
    (spec,) = parse_plan(plan(f"{option} = {value}", kind=kind), "plan").faults()
    with pytest.raises(FaultMistake, match="plan file"):
        FaultEngine([], seed=1, write=print, say=print).inject_spec(spec)


def test_variables_stay_one_word_and_out_of_descriptions_and_variants(tmp_path, monkeypatch):
    monkeypatch.setenv("VAULT", f"{SECRET} x")
    fault = 'command = "app --token {env.VAULT}"\nmigrate = "up --password {env.VAULT}"\nenv = { A = "{env.VAULT}" }'
    (tmp_path / "plan.toml").write_text(plan(fault))
    (tmp_path / "locustfile.py").touch()
    base = BasePlan.open(str(tmp_path / "plan.toml"), Overrides())
    (spec,) = base.plan.faults()
    assert spec.version.command == ["app", "--token", f"{SECRET} x"]
    assert spec.version.migration == [["up", "--password", f"{SECRET} x"]]
    assert SECRET not in spec.describe() + json.dumps(base.variant("title", [spec], 5))


def test_records_with_and_without_a_deploy_are_read_and_a_damaged_one_is_not(tmp_path):
    run = RunDirectory(tmp_path)
    instances = [InstanceRun("a", False, 1, 5), InstanceRun("b", True, 3), InstanceRun("a", False, 8)]
    deploy = Deploy("app", ["env"], [Phase(ROLLOUT, 1, 6, True)], instances)
    records = [FaultRecord(1, "kill", "a"), FaultRecord(2, "restart", "app", deploy=deploy)]
    for record in records:
        append_fault(run, record)
    assert read_faults(run) == records
    assert deploy.side_by_side(10) == [(3, 5), (8, 10)]
    path = run.file("faults.jsonl")
    assert "deploy" not in json.loads(path.read_text().splitlines()[0])
    path.write_text(path.read_text().replace('"is_new": true', '"is_new": "true"'))
    assert read_faults(run) == records[:1]

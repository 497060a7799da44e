"""Plans: what is right is taken, and each mistake is one sentence with file, line, key and what is allowed."""

from pathlib import Path

import pytest

from swarmproof.faults.schedule import FaultSpec
from swarmproof.supervisor.plan.built_in import built_in_plans, plan_files
from swarmproof.supervisor.plan.errors import PlanError, line_of
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.systems.command.config import CommandTable
from swarmproof.targets.tables import QuorumTable
from tests.support.programs import SWARMPROOF

PLAN = """\
title = "Leader killed twice"
seed = 7

[[target]]
kind = "envelope"

[[target]]
kind = "raft"
nodes = 3

[load]
locustfile = "raft_kv"
users = 20
rate = "2000/s"
run_time = "60s"

[[fault]]
kind = "kill"
target = "leader"
every = "20s ± 2s"
restart_after = "5s"

[[fault]]
kind = "pause"
target = "node 2"
at = "10s"
for = "3s"

[thresholds]
"p99{append}" = "< 50ms"
"""


def mistake(old: str, new: str, plan: str = PLAN) -> str:
    assert old in plan
    with pytest.raises(PlanError) as caught:
        parse_plan(plan.replace(old, new, 1), "my.toml")
    return str(caught.value)


def test_a_plan_is_what_it_says() -> None:
    plan = parse_plan(PLAN, "my.toml")
    assert (plan.title, plan.seed, plan.load.users, plan.load.rate, plan.load.run_time) == (
        "Leader killed twice",
        7,
        20,
        "2000",
        60.0,
    )
    assert isinstance(plan.target[1], QuorumTable)
    assert plan.faults() == [
        FaultSpec("kill", "leader", every_s=20.0, jitter_s=2.0, heal_after_s=5.0),
        FaultSpec("pause", "n2", at_s=10.0, heal_after_s=3.0),
    ]
    assert plan.thresholds == {"p99{append}": "< 50ms"}


def test_a_threshold_may_end_the_run() -> None:
    limits = '"p99{append}" = { limit = "< 50ms", abort = true }\n"fail_ratio over 10s" = { limit = "< 1%" }'
    plan = parse_plan(PLAN.replace('"p99{append}" = "< 50ms"', limits), "my.toml")
    assert plan.thresholds == {"p99{append}": "< 50ms abort", "fail_ratio over 10s": "< 1%"}


@pytest.mark.parametrize(
    ("limit", "words"),
    [
        ('"p420" = "< 50ms"', "there is no metric p420"),
        ('"p99" = "50ms"', "write an operator and a number"),
        ('"p99" = { limit = "< 1s", abrt = true }', "a threshold is a string such as"),
    ],
)
def test_a_threshold_that_cannot_be_read_is_a_mistake_of_the_plan(limit: str, words: str) -> None:
    assert words in mistake('"p99{append}" = "< 50ms"', limit)


def test_stages_are_one_schedule() -> None:
    stages = """
[load]
locustfile = "envelope"
arrivals = "poisson"
max_lateness = "2s"
[[load.stage]]
rate = "0..5000"
duration = "30s"
[[load.stage]]
rate = 5000
duration = "1m"
[[load.stage]]
rate = "300/m"
"""
    load = parse_plan(stages, "my.toml").load
    assert load.schedule() == "0..5000 for 30s then 5000 for 60s then 5"
    assert (load.arrivals, load.max_lateness) == ("poisson", 2.0)
    with pytest.raises(PlanError, match="only the last stage may be without a duration"):
        parse_plan(stages.replace('duration = "1m"', ""), "my.toml")


def test_a_command_of_ones_own_is_a_target() -> None:
    text = """
[[target]]
kind = "command"
name = "mine"
command = "./server --port {port}"
ready = "log:listening"
env = { DEBUG = "1" }
[load]
locustfile = "envelope"
"""
    (target,) = parse_plan(text, "my.toml").target
    assert isinstance(target, CommandTable)
    assert (target.name, target.ready, target.env) == ("mine", "log:listening", {"DEBUG": "1"})


def test_only_what_loses_its_power_gets_a_disk_for_that() -> None:
    text = """
[[target]]
kind = "command"
name = "mine"
command = "./server"
data = "data"
[[target]]
kind = "raft"
[load]
locustfile = "raft_kv"
"""
    power = '[[fault]]\nkind = "power"\ntarget = "mine"\nat = "1s"\n'

    def disks(text: str) -> list[str | None]:
        return [table.disk_names for table in parse_plan(text, "my.toml").targets_to_start()]

    assert disks(text) == [None, None]
    assert disks(text + power) == ["journal", None]
    assert disks(text + power + power.replace("mine", "leader") + 'names = "strict"\n') == ["journal", "strict"]
    assert disks(text.replace('kind = "raft"', 'kind = "raft"\ndisk = true')) == [None, "journal"]
    with pytest.raises(PlanError, match=r"power mine: .* `data`"):
        parse_plan(text.replace('data = "data"', "") + power, "my.toml")
    with pytest.raises(PlanError, match=r"envelope.*data folder"):
        parse_plan(text.replace('"raft"', '"envelope"') + power.replace("mine", "envelope"), "my.toml")


def test_only_where_clocks_are_set_wrong_there_are_such() -> None:
    text = '[[target]]\nkind = "envelope"\n[[target]]\nkind = "KIND"\n[load]\nlocustfile = "store_kv"\n'
    clock = '[[fault]]\nkind = "clock"\ntarget = "leader"\njump = "-30s"\nat = "1s"\n'

    def clocks(text: str) -> list[bool]:
        return [table.clock for table in parse_plan(text, "my.toml").targets_to_start()]

    assert clocks(text.replace("KIND", "redis")) == [False, False]
    assert clocks(text.replace("KIND", "redis") + clock) == [False, True]
    for kind in ("etcd", "nats"):
        with pytest.raises(PlanError, match=f"clock leader: {kind} .*'clock'"):
            parse_plan(text.replace("KIND", kind) + clock, "my.toml")
    with pytest.raises(PlanError, match="no clock"):
        parse_plan(text.replace("KIND", "redis") + clock.replace("leader", "sentinel1"), "my.toml")


@pytest.mark.further(keep=12)
@pytest.mark.parametrize("name", sorted(built_in_plans()))
def test_each_built_in_plan_is_valid_and_has_a_title(name: str) -> None:
    short, plan, text = load_plan(name)
    assert short == name
    assert plan.title
    assert name == "demo" or text == plan_files()[name].read_text("utf-8")


def test_the_main_plans_are_there() -> None:
    assert {"demo", "raft-failover", "envelope"} <= set(built_in_plans())


@pytest.mark.further
def test_folders_of_the_user_hide_neither_plans_nor_scenarios(tmp_path: Path) -> None:
    for name in ("plans", "locustfiles"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").touch()
    done = SWARMPROOF.run("run", "demo", "--dry-run", cwd=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize(
    ("old", "new", "line", "words"),
    [
        ("users = 20", 'users = "many"', 13, 'users = "many" in [load] must be a whole number'),
        ("users = 20", "users = 0", 13, "users = 0 in [load] must be greater than or equal to 1"),
        ("users = 20", "userz = 20", 13, "[load] has no key 'userz'; did you mean 'users'? the keys are: arrivals,"),
        ("seed = 7", "seed = 7\nfoo = 2", 3, "the plan has no key 'foo'; the keys are: claims, evidence, fault,"),
        ("seed = 7", "seed = -1", 2, "seed = -1 in the plan must be greater than or equal to 0"),
        ('"kill"', '"kil"', 18, "kind = \"kil\" in [[fault]] number 1: there is no fault 'kil'; there are: bit-flip"),
        ('restart_after = "5s"', 'restart_after = "5 x"', 21, "'5 x' is not a duration; use a value such as 250ms"),
        ('restart_after = "5s"', 'restart_aftr = "5s"', 21, "did you mean 'restart_after'?"),
        ('restart_after = "5s"', 'restart_after = "5s"\nfor = "2s"', 17, "give restart_after or for, not both"),
        ('every = "20s ± 2s"\n', "", 17, "[[fault]] number 1: kill leader has no time; give it `at`"),
        ('at = "10s"', 'at = "soon"', 26, "at = \"soon\" in [[fault]] number 2: 'soon' is not a duration"),
        ('"raft"\nnodes', '"rafd"\nnodes', 7, "there is no target kind 'rafd'; there are: command,"),
        ('kind = "raft"\n', "", 7, "[[target]] number 2 lacks the key 'kind'; it can be command,"),
        ("nodes = 3", 'nodes = "three"', 9, 'nodes = "three" in [[target]] number 2 must be 1 or 3 or 5'),
        ("nodes = 3", "nodes = 4", 9, "nodes = 4 in [[target]] number 2 must be 1 or 3 or 5"),
        ("nodes = 3", "nodes = 3\nports = [1, 2]", 7, "ports must hold 3 numbers, one per node, not 2"),
        ('locustfile = "raft_kv"\n', "", 11, "[load] lacks the key 'locustfile'"),
        ('rate = "2000/s"', 'rate = "fast"', 14, "'fast' is not a rate; use a value such as 2000/s"),
        ('rate = "2000/s"', 'rate = "0..9"', 14, "the ramp '0..9' needs a duration, such as 0..9 in 30s"),
        ('rate = "2000/s"', "rate = 5\nstage = [{ rate = 5 }]", 11, "give rate or [[load.stage]], not both"),
        ('rate = "2000/s"', 'arrivals = "poisson"', 11, "max_lateness"),
        ('rate = "2000/s"', 'arrivals = "even"', 14, "must be 'constant' or 'poisson'"),
        ("seed = 7", 'seed = 7\nclaims = "safe"', 3, "must be 'linearizable' or 'sequential' or 'no lost writes'"),
    ],
)
def test_a_mistake_names_line_key_and_what_is_allowed(old: str, new: str, line: int, words: str) -> None:
    sentence = mistake(old, new)
    assert sentence.startswith(f"my.toml, line {line}: "), sentence
    assert words in sentence
    assert "\n" not in sentence


def test_a_mistake_of_toml_itself_names_the_line() -> None:
    assert mistake("[load]", "[load") == (
        "my.toml is not TOML: expected ']' at the end of a table declaration (at line 11, column 6)"
    )


def test_a_fault_needs_something_to_hit() -> None:
    assert "requires a cluster" in mistake('kind = "raft"\nnodes = 3', 'kind = "f00d"')
    assert "'n9'" in mistake('"leader"', '"node 9"')
    parse_plan(PLAN.replace('"leader"', '"envelope"'), "my.toml")


def test_two_targets_need_two_names() -> None:
    assert "two targets are called 'envelope'; give one" in mistake('kind = "raft"\nnodes = 3', 'kind = "envelope"')


def test_leader_is_ambiguous_with_two_clusters() -> None:
    sentence = mistake('kind = "raft"\nnodes = 3', 'kind = "raft"\nnodes = 3\n\n[[target]]\nkind = "etcd"')
    assert "leader of raft, leader of etcd" in sentence


def test_a_fault_may_name_its_cluster() -> None:
    parse_plan(PLAN.replace('target = "leader"', 'target = "leader of raft"'), "my.toml")
    assert "cluster 'store'" in mistake('target = "leader"', 'target = "leader of store"')


def test_more_mistakes_are_counted() -> None:
    assert mistake("users = 20", 'users = "x"\nworkers = "y"').endswith("(1 more after that)")


def test_an_unknown_plan_lists_the_plans() -> None:
    with pytest.raises(PlanError, match=r"there is no plan 'xyz'; the built-in plans are: .*demo.*raft-failover"):
        load_plan("xyz")


@pytest.mark.parametrize(("typed", "meant"), [("dmo", "demo"), ("websocket_rpc", "websocket-rpc"), ("F00D", "f00d")])
def test_a_mistyped_plan_gets_a_suggestion(typed: str, meant: str) -> None:
    with pytest.raises(PlanError, match=rf"did you mean {meant}\?"):
        load_plan(typed)


def test_a_plan_file_is_read_by_path(tmp_path: Path) -> None:
    path = tmp_path / "mine.toml"
    path.write_text(PLAN)
    assert load_plan(str(path))[0] == "mine"
    with pytest.raises(PlanError, match=r"there is no plan file .*other\.toml"):
        load_plan(str(tmp_path / "other.toml"))


def test_lines_are_found_by_table_and_number() -> None:
    assert line_of(PLAN, ("fault", 1, "at")) == 26
    assert line_of(PLAN, ("fault", 0, "at")) == 17
    assert line_of(PLAN, ("title",)) == 1
    assert line_of(PLAN, ("absent",)) is None


def test_options_replace_the_values_of_the_plan() -> None:
    plan = override(
        parse_plan(PLAN, "my.toml"),
        Overrides(
            users=5,
            run_time="1m30s",
            rate="10/s",
            workers=2,
            seed=9,
            faults=["kill envelope @1s restart 2s", "pause follower every 9s ± 1s"],
            thresholds=["recovery<3s", "p99{append} <= 9ms"],
            options=["depth=16", "--payload-bytes=8", "engine=true"],
        ),
    )
    assert (plan.load.users, plan.load.run_time, plan.load.rate, plan.load.workers) == (5, 90.0, "10", 2)
    assert plan.load.locustfile == "raft_kv"
    assert plan.seed == 9
    assert plan.faults()[2:] == [
        FaultSpec("kill", "envelope", at_s=1.0, heal_after_s=2.0),
        FaultSpec("pause", "follower", every_s=9.0, jitter_s=1.0),
    ]
    assert plan.thresholds == {"p99{append}": "< 50ms", "p99{append} ": "<= 9ms", "recovery": "< 3s"}
    assert plan.load.options == {"depth": "16", "payload_bytes": "8", "engine": True}


@pytest.mark.parametrize(
    ("overrides", "words"),
    [
        (Overrides(run_time="x"), "-t: 'x' is not a duration"),
        (Overrides(split_by="a b"), "--split-by must be the name of one header"),
        (Overrides(split_by=""), "--split-by is empty"),
        (Overrides(rate="x"), "--rate: 'x' is not a rate"),
        (Overrides(rate="5", arrivals="even"), "must be constant or poisson"),
        (Overrides(thresholds=["p420<5ms"]), "--threshold 'p420<5ms': there is no metric p420"),
        (Overrides(faults=["kill leader"]), "--fault: kill leader has no time"),
        (Overrides(faults=["kill n7 @1s"]), "--fault: kill n7"),
        (Overrides(thresholds=["p99"]), "--threshold 'p99' is not a limit"),
        (Overrides(options=["depth"]), "--option 'depth' must be NAME=VALUE"),
        (Overrides(claims="better"), "--claims 'better' must be one of: linearizable, sequential, no lost writes"),
    ],
)
def test_a_mistake_in_an_option_names_the_option(overrides: Overrides, words: str) -> None:
    with pytest.raises(PlanError) as caught:
        override(parse_plan(PLAN, "my.toml"), overrides)
    assert words in str(caught.value)


@pytest.mark.parametrize("typed", ["no lost writes", "no-lost-writes"])
def test_a_claim_goes_before_that_of_the_plan(typed: str) -> None:
    plan = parse_plan('claims = "sequential"\n' + PLAN, "my.toml")
    assert (override(plan, Overrides()).claims, override(plan, Overrides(claims=typed)).claims) == (
        "sequential",
        "no lost writes",
    )


def test_the_engine_is_one_key_of_the_load():
    text = 'title = "t"\n[[target]]\nkind = "envelope"\n[load]\nlocustfile = "envelope"\n'
    assert parse_plan(text, "t").load.locust_options == {}
    assert parse_plan(text + "engine = true\noptions = { depth = 4 }\n", "t").load.locust_options == {
        "engine": True,
        "depth": 4,
    }


NAMED = PLAN.replace('kind = "raft"', 'kind = "raft"\nname = "store"')


@pytest.mark.parametrize(
    "target", ["node 2", "n2", "2", "N2", "node 2 of store", "store-n2", "Leader", "leader of store"]
)
def test_a_node_of_a_cluster_with_a_name_is_found_by_its_number(target: str) -> None:
    parse_plan(NAMED.replace('"node 2"', f'"{target}"'), "my.toml")


def test_a_node_that_is_not_there_is_named_with_those_that_are() -> None:
    assert "envelope, store-n1" in (mistake('"leader"', '"node 9"', NAMED))


@pytest.mark.parametrize(
    ("kind", "target"), [("kill", "follower"), ("partition", "bridge"), ("kill-election", "leader")]
)
def test_what_never_has_anybody_to_hit_is_said_before_the_run(kind: str, target: str) -> None:
    one_node = PLAN.replace("nodes = 3", "nodes = 1").replace('"node 2"', '"n1"')
    with pytest.raises(PlanError, match=r"requires [23] nodes"):
        parse_plan(one_node.replace('"kill"', f'"{kind}"').replace('"leader"', f'"{target}"'), "my.toml")


def test_a_number_may_stand_in_quotes() -> None:
    quoted = PLAN.replace("nodes = 3", 'nodes = "3"').replace("users = 20", 'users = "20"')
    assert parse_plan(quoted, "my.toml") == parse_plan(PLAN, "my.toml")

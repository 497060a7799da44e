"""Toxics, options, links and moments in a fault's sentence and in a plan; what makes no sense is a sentence."""

import tomllib
from collections.abc import Callable

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.schedule import FaultMistake, FaultSpec, build_schedule, parse_fault
from swarmproof.servers.f00d.script import parse_script
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import Plan, load_plan, parse_plan
from swarmproof.systems.reference.faults import check_script
from swarmproof.targets.network.proxy.toxics import TOXICS, merge_toxics
from swarmproof.targets.tables import QuorumTable

HEAD = '[load]\nlocustfile = "mixed"\nrun_time = "60s"\n'
RAFT = '[[target]]\nkind = "raft"\n'


@pytest.mark.parametrize(
    ("text", "spec"),
    [
        (
            "link leader peers latency=50ms±10ms up:bandwidth=1MB/s drop @5s for 3s",
            FaultSpec(
                "link",
                "leader",
                at_s=5.0,
                heal_after_s=3.0,
                links="peers",
                toxics=("latency=50ms±10ms", "up:bandwidth=1MB/s", "drop"),
            ),
        ),
        (
            "kill leader after 5,000 operations restart 2s",
            FaultSpec("kill", "leader", at_s=0.0, heal_after_s=2.0, after_operations=5000),
        ),
        ("pause leader when 10 in flight for 1s", FaultSpec("pause", "leader", 0.0, heal_after_s=1.0, in_flight=10)),
        (
            "kill leader @10s when 3 requests are in flight on the leader",
            FaultSpec("kill", "leader", at_s=10.0, in_flight=3),
        ),
        ("mode f00d mode=TIMEOUT @1s", FaultSpec("mode", "f00d", at_s=1.0, options=(("mode", "TIMEOUT"),))),
        ("partition halves @1s for 2s", FaultSpec("partition", "halves", at_s=1.0, heal_after_s=2.0)),
    ],
)
def test_a_fault_takes_toxics_options_and_moments(text: str, spec: FaultSpec) -> None:
    assert parse_fault(text) == spec
    assert build_schedule([spec], 1, 60.0)[0].due_s == spec.at_s


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("link leader @1s", "link leader has no toxics; give it one or more of: latency"),
        ("link leader poison=3 @1s", "there is no toxic 'poison'"),
        ("kill halves @1s", "kill .* 'halves'; it can be leader"),
        ("partition majority @1s", "partition .* 'majority'"),
        ("pause leader delay=3s @1s", "pause has no option 'delay'; its options are: none"),
        ("slow-fsync leader speed=3 @1s", "slow-fsync has no option 'speed'; its options are: delay=200ms"),
        ("mode f00d @1s", "mode needs mode, such as mode=TIMEOUT"),
        ("kill leader every 5s after 10 operations", "`every`"),
        ("slow-fsync leader delay=abc @1s", "delay = 'abc' of slow-fsync leader: 'abc' is not a duration"),
        ("slow-fsync leader delay=0 @1s", "it must be above 0"),
        ("rpc-errors websocket_rpc share=abc @1s", "share = 'abc' of rpc-errors .* is not a share .*share=30%"),
        ("rpc-errors websocket_rpc share=130% @1s", "is not a share"),
        ("mode f00d mode=NOSUCH @1s", "mode = 'NOSUCH' of mode f00d: 'NOSUCH' .* MODE.* TIMEOUT"),
        ("mode f00d mode=TIMEOUT:3 @1s", "TIMEOUT takes no seconds"),
        ("log-truncate follower bytes=0 @1s", "'0' is not a number of bytes from 1"),
    ],
)
def test_what_makes_no_sense_is_a_sentence(text: str, words: str) -> None:
    with pytest.raises(FaultMistake, match=words):
        parse_fault(text)


def plan(*faults: str, target: str = RAFT) -> Plan:
    return parse_plan(target + HEAD + "".join(f"[[fault]]\n{fault}\n" for fault in faults), "plan.toml")


def test_only_targets_with_a_fault_on_links_pay_for_them() -> None:
    envelope = '[[target]]\nkind = "envelope"\n'
    both = plan(
        'kind = "partition"\ntarget = "leader"\nat = "1s"',
        'kind = "disconnect"\ntarget = "envelope"\nat = "1s"',
        target=RAFT + envelope,
    ).targets_with_links()
    assert [sorted(table.link_kinds) for table in both] == [["peers"], ["clients"]]
    none = plan('kind = "kill"\ntarget = "leader"\nat = "1s"', target=RAFT + envelope).targets_with_links()
    assert [table.link_kinds for table in none] == [frozenset(), frozenset()]
    (everything,) = plan(target=RAFT + "links = true\n").targets_with_links()
    assert everything.link_kinds == {"peers", "clients"}


def test_a_plan_says_the_same_as_a_sentence() -> None:
    (spec,) = plan(
        'kind = "link"\ntarget = "leader"\nlinks = "clients"\ntoxics = ["latency=5ms"]\nat = "3s"\nfor = "2s"'
    ).faults()
    assert spec == parse_fault("link leader clients latency=5ms @3s for 2s")


@pytest.mark.parametrize(
    ("fault", "target", "words"),
    [
        (
            'kind = "partition"\ntarget = "envelope"\nat = "1s"',
            '[[target]]\nkind = "envelope"\n',
            "envelope .*'peer links'",
        ),
        ('kind = "mode"\ntarget = "n1"\nmode = "TIMEOUT"\nat = "1s"', RAFT, "raft .*'modes'.*f00d"),
        (
            'kind = "link"\ntarget = "n1"\nlinks = "peers"\ntoxics = ["drop"]\nat = "1s"',
            '[[target]]\nkind = "etcd"\nnodes = 1\n',
            "only a cluster of several nodes has links between them; use links = clients",
        ),
        ('kind = "slow-fsync"\ntarget = "n1"\ndelay = "abc"\nat = "1s"', RAFT, "'abc' is not a duration"),
        (
            'kind = "rpc-errors"\ntarget = "all"\nshare = "abc"\nat = "1s"',
            '[[target]]\nkind = "websocket_rpc"\n',
            "'abc' is not a share",
        ),
        (
            'kind = "kill"\ntarget = "leader"\nin_flight = 3',
            '[[target]]\nkind = "etcd"\n',
            "etcd .*'in flight'",
        ),
        (
            'kind = "kill"\ntarget = "envelope"\nin_flight = 3',
            '[[target]]\nkind = "envelope"\n',
            "in_flight .*cluster",
        ),
        (
            'kind = "partition"\ntarget = "n1"\nat = "1s"',
            '[[target]]\nkind = "raft"\nnodes = 1\n',
            "only a cluster of several nodes has links between them",
        ),
        (
            'kind = "mode"\ntarget = "all"\nmode = "TIMEOUT"\nat = "1s"',
            '[[target]]\nkind = "f00d"\n[[target]]\nkind = "envelope"\n',
            "envelope .*'modes'",
        ),
        (
            'kind = "link"\ntarget = "n1"\ntoxics = ["swap=5%"]\nat = "1s"',
            RAFT,
            "swap exchanges frames of two connections, and a link between nodes has one",
        ),
        (
            'kind = "link"\ntarget = "n1"\nlinks = "peers"\ntoxics = ["duplicate=5%"]\nat = "1s"',
            '[[target]]\nkind = "etcd"\n',
            "etcd .*'peer frames'",
        ),
        (
            'kind = "kill"\ntarget = "envelope"\ncut_links = "50ms"\nat = "1s"',
            '[[target]]\nkind = "envelope"\n',
            "only a cluster of several nodes has links between them",
        ),
        ('kind = "kill"\ntarget = "n1"\ncut_links = "0s"\nat = "1s"', RAFT, "it must be above 0 and at most"),
        ('kind = "link"\ntarget = "n1"\ntoxics = ["drip"]\nat = "1s"', RAFT, "there is no toxic 'drip'"),
        ('kind = "kill"\ntarget = "n1"\nin_flight = 0', RAFT, "in_flight = 0 in .*fault.* number 1 must be greater"),
    ],
)
def test_a_plan_that_asks_for_the_impossible_is_a_sentence(fault: str, target: str, words: str) -> None:
    with pytest.raises(PlanError, match=words):
        plan(fault, target=target)


def with_toxic(kind: str, toxic: str, links: str = "clients") -> Plan:
    text = f'kind = "link"\ntarget = "all"\nlinks = "{links}"\ntoxics = ["{toxic}"]\nat = "1s"'
    more = 'command = "serve {port}"\n' if kind == "command" else ""
    return plan(text, target=f'[[target]]\nkind = "{kind}"\n{more}')


@pytest.mark.parametrize("toxic", ["duplicate=5%", "reorder=5%", "swap=5%", "drop=5%"])
def test_toxics_of_frames_need_links_with_frames(toxic: str) -> None:
    for kind in ("f00d", "websocket_echo", "websocket_rpc", "etcd", "command"):
        with pytest.raises(PlanError, match=f"{kind} .*'frames'"):
            with_toxic(kind, toxic)
        with_toxic(kind, "drop")
        with_toxic(kind, "latency=5ms")
    for kind in ("envelope", "raft"):
        with_toxic(kind, toxic)
    if not toxic.startswith("swap"):
        with_toxic("raft", toxic, "peers")


@pytest.mark.parametrize("text", ["share = 1", "share = 0.3", 'share = "30%"'])
def test_a_share_may_be_a_number(text: str) -> None:
    plan(
        f'kind = "rpc-errors"\ntarget = "all"\n{text}\nat = "1s"', target='[[target]]\nkind = "websocket_rpc"\n'
    ).faults()


SCRIPTS = """TIMEOUT|disconnect*2, DELAY:0.5, SUCCESS|REJECT|REJECT:0.5,SUCCESS|DELAY:.5|SUCCESS*1000000||NOSUCH
TIMEOUT:3|REJECT,SUCCESS|REJECT:1*2,SUCCESS|DELAY:4000|SUCCESS*0|SUCCESS*1000001|SUCCESS,,SUCCESS|DELAY:1.2.3|SUCCESS*-1"""


@pytest.mark.parametrize("script", [*SCRIPTS.replace("\n", "|").split("|"), ",".join(["SUCCESS"] * 1001)])
def test_a_script_is_read_as_the_device_reads_it(script: str) -> None:
    def reads(reader: Callable[[str], object]) -> bool:
        try:
            reader(script)
        except ValueError:
            return False
        return True

    assert reads(check_script) == reads(parse_script)


def test_every_option_has_an_example_that_is_taken_and_a_reader_that_refuses() -> None:
    for fault in CATALOGUE.values():
        for option in (one for one in fault.accepts if getattr(one, "encode", None)):  # a plan's list or table
            option.read(option.text(tomllib.loads(f"value = {option.example}")["value"]))
            with pytest.raises(ValueError, match=r"empty|table"):
                option.text("")
        for option in (one for one in fault.accepts if not getattr(one, "encode", None)):
            option.read(option.example)
            bad, words = (" ", "it is empty") if fault.name == "command" else ("no such value(", "no such value")
            with pytest.raises(ValueError, match=words):
                option.read(bad)


# What the gauntlet of our own cluster leaves out, and why.
KINDS_LEFT_OUT = {
    "kill-compacting": "it is for a known bug of another store (plans/pysyncobj-compaction.toml)",
    "command": "it is for clusters that run already",
    "mode": "a cluster has no F00D server",
    "reject": "it needs a packet network, and this cluster uses the proxy",
    "cpu-limit": "it is for containers",
    "evict": "it is for pods",
    "spike": "it acts on the load",
    "rpc-errors": "a cluster has no WebSocket server",
    "kill-child": "its nodes have no child processes",
    "signal": "for a node without children it is `term`",
    "restart": "it is `term` of all nodes, for deploys",
    "rolling-restart": "it combines `term` and `rolling-kill`; test_services.py runs it on this cluster",
}
TOXICS_LEFT_OUT = {
    "swap": "it takes two connections, so it is for links of clients, and there makes a server look like a liar",
}
LYING = {"corrupt", "duplicate", "swap", "reorder", "drop"}


def test_the_gauntlet_holds_every_fault_and_toxic_that_a_cluster_must_survive() -> None:
    _, gauntlet, _ = load_plan("gauntlet")
    faults = gauntlet.faults()
    assert {spec.kind for spec in faults} == set(CATALOGUE) - set(KINDS_LEFT_OUT)
    toxics = [toxic for spec in faults for toxic in merge_toxics(spec.toxics)]
    assert {toxic.kind for toxic in toxics} == set(TOXICS) - set(TOXICS_LEFT_OUT)
    assert {toxic.share < 1 for toxic in toxics if toxic.kind == "drop"} == {True, False}
    assert {spec.target for spec in faults if spec.kind == "kill"} == {"leader", "follower", "n2", "majority", "all"}
    assert {spec.target for spec in faults if spec.kind == "partition"} == {"leader", "halves", "bridge"}
    for spec in faults:
        lying = {toxic.kind for toxic in merge_toxics(spec.toxics)} & LYING
        assert not (spec.links == "clients" and lying), f"{spec.describe()} would make the verdict invalid, and rightly"


def test_the_gauntlet_is_five_minutes_on_five_nodes_and_its_faults_do_not_run_into_each_other() -> None:
    _, gauntlet, _ = load_plan("gauntlet")
    (target,) = gauntlet.target
    assert isinstance(target, QuorumTable)
    assert (target.nodes, gauntlet.load.run_time) == (5, 300.0)
    schedule = build_schedule(gauntlet.faults(), gauntlet.seed, gauntlet.load.run_time)
    assert schedule == build_schedule(gauntlet.faults(), gauntlet.seed, gauntlet.load.run_time)
    ends_s = 0.0
    for fault in schedule:
        assert fault.due_s > ends_s, f"{fault.spec.describe()} begins before the one before it has ended"
        ends_s = fault.due_s + (fault.spec.heal_after_s or 0.0)
    assert ends_s < 295.0, "the last one is to be healed during the load"


def test_the_gauntlet_for_etcd_holds_nothing_else() -> None:
    kinds = {spec.kind for spec in load_plan("gauntlet")[1].faults()}
    assert {spec.kind for spec in load_plan("etcd-gauntlet")[1].faults()} <= kinds

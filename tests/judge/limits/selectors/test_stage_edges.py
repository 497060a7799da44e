"""What happens next to a stage's edge, compared with the requests one by one, or with a server's log."""

import operator
import random

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.loads.profile import LoadGroup, stored
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.rates import parse_stages
from swarmproof.report.reading import read_contents
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.limits.selectors.given_requests import ZERO, steady
from tests.judge.limits.selectors.server_log import SERVER, lines_of, percentile, results_of
from tests.judge.limits.selectors.stages import THREE, group, judged, staged_case
from tests.judge.synthetic import S
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

QUICK = steady("A", "GET search")
LIMITS = {
    "max{stage:2} < 100ms": ("max", operator.lt, 100),
    "p90{stage:2} < 100ms": ("p90", operator.lt, 100),
    "min{stage:2} > 5ms": ("min", operator.gt, 5),
    "mean{stage:2} < 25ms": ("mean", operator.lt, 25),
    "fail_ratio{stage:2} < 5%": ("fail_ratio", operator.lt, 0.05),
    "count{stage:2} > 45": ("count", operator.gt, 45),
    "rate{stage:2} < 11.9": ("rate", operator.lt, 11.9),
}


def figures_of(requests, begin_ms, end_ms):
    own = [request for request in requests if begin_ms <= request[2] < end_ms]
    times = [request[3] for request in own]
    levels = {"max": max(times), "p90": percentile(times, 90), "min": min(times), "mean": sum(times) / len(own)}
    failed = sum(request[4] == FAILED for request in own)
    return levels | {"fail_ratio": failed / len(own), "count": len(own), "rate": len(own) * 1000 / (end_ms - begin_ms)}


@pytest.mark.parametrize("seed", range(60))
def test_no_answer_rests_on_the_requests_of_another_stage(seed):
    chance, is_whole = random.Random(seed), seed % 3 == 0
    begin_ms, end_ms = (at_ms + (0 if is_whole else chance.randrange(1000)) for at_ms in (2000, 6000))
    lengths_ms = begin_ms, end_ms - begin_ms, 10_000 - end_ms
    groups = [group("A", ", ".join(f"{chance.randint(1, 9)} for {ms}ms" for ms in lengths_ms))]
    requests = list(QUICK)
    for edge_ms in (begin_ms, end_ms):
        for _ in range(chance.randrange(3)):
            kind = chance.choice([(200, OK), (10, FAILED), (1, OK)])
            requests += [("A", "GET search", edge_ms + chance.randrange(-900, 900), *kind)] * chance.randint(1, 12)
    truth = figures_of(requests, begin_ms, end_ms)
    for limit, (figure, keeps, value) in LIMITS.items():
        right = keeps(truth[figure], value)
        assert judged(limit, requests, groups)[0] in ([right] if is_whole else [right, None]), limit
    for limit in ("max{stage:2} < 1s", "fail_ratio{stage:2} < 60%", "rate{stage:2} > 5", "p99{stage:2} over 2s < 1s"):
        assert judged(limit, requests, groups)[0] is True, limit
    assert judged("p50{stage:2} < 0.5ms", requests, groups)[0] is False


@pytest.mark.parametrize("users", ["9 for 3.5s, 1 for 3.5s, 2 for 3s", "1 for 3.5s, 9 for 3.5s, 10 for 3s"])
def test_a_shared_second_decides_for_neither_stage(users):
    groups, requests = [group("A", users)], [*QUICK, *[("A", "GET search", 3700, 200, FAILED)] * 8]
    for stage in (1, 2):
        for limit in (f"max{{stage:{stage}}} < 100ms", f"fail_ratio{{stage:{stage}, *}} < 1%"):
            assert judged(limit, requests, groups)[0] is None
        case = staged_case(f"max{{stage:{stage}}} over 1s < 100ms abort", requests, groups)
        watch = AbortWatch(case.facts)
        watch.load = case.info.load
        assert not any(watch.missed(case.latency, ZERO + at_s * S, ZERO, has_workers=False) for at_s in range(1, 12))


def test_the_seconds_of_a_worker_with_another_clock_are_shared():
    assert judged("max{stage:2} < 100ms", [*QUICK, ("A", "GET search", 2900, 200, OK)])[0] is True
    case = staged_case("max{stage:2} < 100ms; p50{stage:2} < 1s", [*QUICK, ("A", "GET search", 2900, 200, OK)])
    case.latency.blur_ns = S // 3
    assert [row["holds"] for row in thresholds.assess(case).evidence["results"]] == [None, True]


def test_a_stage_without_a_row_does_not_decide_for_its_neighbour():
    requests = [*QUICK, ("A", "GET search", 3200, 200, OK)]
    groups = [group("A", "1 for 3s, 9 for 500ms, 1 for 6.5s")]
    assert judged("max{stage:3} < 100ms", requests, groups)[0] is None
    assert judged("max{stage:1} < 100ms", requests, groups)[0] is True


def test_a_stage_ends_in_time_for_other_classes():
    requests = [*QUICK[:51], *steady("B", "GET other", seconds=range(5)), *steady("B", "GET other", 200, seconds=[5])]
    short = group("A", "1 for 2s, 2 for 3s")
    assert judged("max{stage:2, class:B} < 100ms", requests, [short, group("B", "1")])[0] is True
    assert judged("max{stage:2} < 100ms", requests, [short, group("B", "1 for 2s, 2 for 3s, 3 for 5s")])[0] is True


@pytest.mark.parametrize("frozen_ms", [(5000, 7000), (5000, 7300), (6600, 7100), (6900, 7900)])
def test_a_freeze_at_the_end_of_a_stage_prevents_a_pass(frozen_ms):
    begin_ms, end_ms = frozen_ms
    sent = range(0, 9900, 100)
    requests = [
        ("A", "GET search", end_ms, end_ms - at_ms, OK)
        if begin_ms <= at_ms < end_ms
        else ("A", "GET search", at_ms + 10, 10, OK)
        for at_ms in sent
    ]
    assert judged("max{stage:2} < 300ms", requests)[0] is None
    assert judged("p99{stage:2} < 300ms", requests)[0] is None
    assert judged("max{stage:1} < 300ms", requests)[0] is True


def test_an_overload_right_after_a_stage_leaves_it_alone():
    overload = [("A", "GET search", 7300 + 3 * n, 300 + 2 * n, FAILED if n % 2 else OK) for n in range(800)]
    for limit in ("max{stage:2} < 300ms", "fail_ratio{stage:2} <= 0"):
        assert judged(limit, QUICK[:70] + overload, [THREE])[0] is True


def test_the_rate_of_users_has_the_logins_at_both_ends():
    logins = [("A", "POST login", at_ms, 10, OK) for at_ms in (3010, 6990) for _ in range(4)]
    assert judged("rate{stage:2, login} < 1", QUICK + logins) == (False, 2)


def test_the_last_part_of_a_ramp_asks_for_its_mean():
    ramp = LoadGroup(name="A", classes=["A"], rate=stored(parse_stages("0..100 in 10s")), rate_counts="tasks")
    case = staged_case("p50 < 1s", QUICK, [ramp | LoadGroup(end_s=10.0)])
    case.latency.blur_ns = S // 3
    parts = breakdown_of(case.latency, case.info.load).ramp_parts
    assert [part.asked for part in parts] == pytest.approx([10, 30, 50, 70, 90])


SCRIPT = """
from locust import HttpUser, constant, task
from swarmproof import Load


class Early(HttpUser):
    load = Load(users=1, iterations=1)

    @task
    def look(self):
        self.client.get("/early?ms=300&status=200", name="early")


class Member(HttpUser):
    load = Load(users="6 for 3s, 2 for 3s, 6 for 3s", {start})
    wait_time = constant(0.2)

    def on_start(self):
        self.client.get("/login?ms=1&status=200", name="login")

    @task
    def look(self):
        self.client.get("/me?ms=1&status=200", name="me")

    def on_stop(self):
        self.client.get("/logout?ms=1&status=404", name="logout")
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("start", "options"),
    [("", {}), ("start='after Early'", {}), ("start='after Early'", {"workers": 2}), ("", {"command": "locust"})],
    ids=["alone", "late", "late-workers", "locust"],
)
def test_the_logouts_of_a_dip_are_in_the_dip(tmp_path, start, options):
    (tmp_path / "dip.py").write_text(SCRIPT.format(start=start))
    expected = {
        "fail_ratio{stage:1} < 1%": True,
        "fail_ratio{stage:2} < 1%": False,
        "rate{stage:3, login} < 1/s": False,
    }
    limits = [*expected, "count{stage:2, logout} > 0", "rate{stage:3} > 0/s"]
    (port,) = free_ports(1)
    with RealRun(tmp_path) as run:
        run.python(str(SERVER), str(port), "server.log")
        wait_until(lambda: accepts("127.0.0.1", port), "the server")
        arguments = [f"--threshold={limit}" for limit in limits]
        run.start(tmp_path / "dip.py", f"--host=http://127.0.0.1:{port}", *arguments, rate=None, **options)
        result = run.wait()
    rows, served = results_of(result), [entry["path"] for entry in lines_of(tmp_path / "server.log")]

    assert {limit: rows[limit.partition("} ")[0] + "}"]["holds"] for limit in expected} == expected
    assert rows["count{stage:2, logout}"]["measured"] == served.count("/logout") - 6 == 4
    assert rows["rate{stage:3, login}"]["measured"] == pytest.approx((served.count("/login") - 6) / 3, rel=0.01)
    table = [stage.figures.summary for stage in read_contents(result.directory).breakdown.stages]
    assert [row.failed for row in table[:2]] == [0, 4]
    assert table[2].rate == pytest.approx(rows["rate{stage:3}"]["measured"])

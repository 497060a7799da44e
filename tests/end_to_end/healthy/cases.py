"""The healthy tests. A new one may use only what the previous release has."""

from dataclasses import replace

from tests.end_to_end.healthy import scripts as s
from tests.end_to_end.healthy.case import Case, Result
from tests.end_to_end.healthy.scripts import PAGE, get, task, user
from tests.end_to_end.healthy.server import Habits

USUAL = ("p95 < 1s", "fail_ratio < 1%")
PATIENT = ("p95 < 5s", "fail_ratio < 1%")
PAUSE = "pause shop @5s for 3s"
#: The records of these cases leave a real doubt.
DOUBTFUL = (Result.PASSED, Result.UNKNOWN)
#: A system behind a network, with background errors.
NOISY = Habits(base_s=0.02, jitter_s=0.02, error_share=0.002)
WITH_ERROR = ("200 /page", "503 /page")
ORDERS, ITEMS, MAILS = ("201 /orders", "200 /orders"), ("200 /item/",), ("201 /orders", "200 /mails")


def kill(at_s: int = 6, target: str = "shop") -> str:
    return f"kill {target} @{at_s}s restart 1s"


def users(count: int, run_time: str = "", **keys) -> dict:
    return {"users": count, **({"run_time": run_time} if run_time else {}), **keys}


# fmt: off
EVERYDAY = {
    "h01-small-cache": Case(user(s.item(30)), Habits(cold_s=0.3), users(6), kill(), replies=ITEMS),
    "h02-large-cache": Case(user(s.item(350)), Habits(cold_s=0.3), users(8, rate="20"), kill(30), replies=ITEMS),
    "h03-gc-kill": Case(user(PAGE), Habits(gc_every_s=3), users(6), kill()),
    "h04-gc-rate": Case(user(PAGE, rate="20 for 10s"), Habits(gc_every_s=3), limits=USUAL),
    "h05-long-tail": Case(user(PAGE), Habits(base_s=0.03, tail=1.5), users(8), PAUSE),
    "h06-half-misses": Case(user(PAGE), Habits(miss_share=0.45), users(6), kill()),
    "h07-stairs-users": Case(
        user(PAGE, users="4 for 4s, 8 for 4s, 20 for 4s, 8 for 4s, 4 for 4s"),
        Habits(base_s=0.06, workers=2, error_share=0.005, error_status=500),
        limits=("p95 < 1s", "fail_ratio < 3%"), replies=("200 /page", "500 /page")),
    "h08-stairs-rate": Case(
        user(PAGE, rate="5 for 4s, 15 for 4s, 35 for 5s, 15 for 4s, 5 for 4s"), Habits(base_s=0.08, workers=2),
        limits=PATIENT),
    "h09-shape-rare-slow": Case(
        user(PAGE, s.SLOW_REPORT) + s.WAVES, Habits(base_s=0.03, tail=1), limits=("p90 < 1s", "fail_ratio < 1%")),
    "h10-login-form": Case(
        user(get("/account"), s.LOG_IN), load=users(5, "4s"), limits=USUAL, replies=("302 /login", "200 /account")),
    "h11-logout-link": Case(
        user(get("/account") + PAGE + get("/logout"), s.LOG_IN, rate="5 for 4s", fresh_session=True),
        limits=USUAL, replies=("200 /account", "302 /logout")),
    "h12-language-prefix": Case(
        user(PAGE, task("about", get("/about"), 5)), load=users(6, "5s"), limits=USUAL, replies=("302 /about",)),
    "h13-session-renewal": Case(
        user(s.RENEW_SESSION, s.LOG_IN), Habits(session_s=4), users(4, "10s"), limits=USUAL,
        replies=("200 /account", "302 /account"), allowed=DOUBTFUL),
    "h14-limit-accepted": Case(
        user(s.ACCEPT_429), Habits(rate_limit=12), users(6), kill(), replies=("200 /page", "429 /page"),
        handled=(429,)),
    "h15-limit-in-peak": Case(
        user(PAGE, rate="8 for 4s, 30 for 4s, 8 for 4s"), Habits(rate_limit=15), limits=("fail_ratio < 40%",),
        replies=("200 /page", "429 /page")),
    "h16-slow-start-6s": Case(user(PAGE), Habits(base_s=0.02, warm_up_s=6), users(6), kill(12)),
    # It really is slow for longer than the default deadline.
    "h17-slow-start-20s": Case(
        user(PAGE), Habits(base_s=0.03, warm_up_s=20), users(6, warm_up="18s"), kill(24), allowed=(Result.INVALID,)),
    "h18-rare-slow-task": Case(user(PAGE, s.SLOW_REPORT), load=users(6), fault=kill()),
    "h19-one-user": Case(user(PAGE, wait="constant(0.5)"), Habits(base_s=0.03, tail=0.5), users(1), kill(4)),
    "h20-three-seconds": Case(user(PAGE), Habits(warm_up_s=1), users(2, "3s"), limits=USUAL),
    "h21-growing-list": Case(user(s.ORDER_AND_LIST), Habits(per_order_s=0.001), users(5), kill(), replies=ORDERS),
    "h22-batch-mailer": Case(s.mails("20s") + user(s.BUY), Habits(mail_batch_s=8), users(3), PAUSE, replies=MAILS),
    "h23-periodic-job": Case(user(PAGE), Habits(job_every_s=15), users(6), kill()),
    "h24-short-cooldown": Case(
        user(PAGE, rate="8 for 5s, 30 for 5s, 8 for 4s"), Habits(base_s=0.1, workers=2), limits=PATIENT),
    "h25-growing-list-stairs": Case(
        user(s.ORDER_AND_LIST, users="2 for 4s, 12 for 8s, 2 for 16s"), Habits(per_order_s=0.0005),
        limits=("fail_ratio < 1%",), replies=ORDERS, allowed=DOUBTFUL),
    "h26-ends-in-periodic-job": Case(user(PAGE), Habits(job_every_s=15), users(6, "32s"), kill(4), allowed=DOUBTFUL),
    "h27-growing-list-40s": Case(
        user(s.ORDER_AND_LIST), Habits(per_order_s=0.001), users(5, "40s"), kill(), replies=ORDERS, allowed=DOUBTFUL),
    "h28-download": Case(
        user(PAGE, task("download", get("/download"), 3)), load=users(6, "5s"), limits=USUAL,
        replies=("302 /download", "200 /files/")),
}

NOISE = {
    "noise-guarded": Case(user(s.GUARDED), NOISY, limits=USUAL, way="host", options="-u 10 -t 10s", replies=WITH_ERROR),
    "noise-unguarded": Case(
        user(s.UNGUARDED), NOISY, limits=USUAL, way="host", options="-u 10 -t 10s", replies=WITH_ERROR),
    "noise-unguarded-workers": Case(
        user(s.UNGUARDED, base=s.FAST), NOISY, users(10, "10s"), limits=USUAL, options="--workers 2",
        replies=WITH_ERROR),
    "noise-guarded-kill": Case(user(s.GUARDED), NOISY, users(10), kill(), replies=WITH_ERROR),
    "noise-tokens": Case(
        user(s.RENEW_TOKEN, s.GET_TOKEN), replace(NOISY, session_s=4), limits=USUAL, way="host",
        options="-u 10 -t 12s", replies=("200 /notes", "400 /notes", "503 /notes"), handled=(400,)),
    "noise-peak": Case(
        user(PAGE, rate="15 for 4s, 50 for 3s, 15 for 6s"), NOISY, limits=USUAL, replies=WITH_ERROR),
    "noise-plain-locust": Case(
        user(s.GUARDED), NOISY, limits=USUAL, way="locust", options="-u 10 -r 10 -t 10s", replies=WITH_ERROR),
    "proxy-one-killed": Case(
        user(s.GUARDED), NOISY, users(12, "12s"), kill(target="shop1"), USUAL, proxy=True, replies=WITH_ERROR),
    "proxy-rolling-restart": Case(user(PAGE), NOISY, users(6), "rolling-restart shop @5s", proxy=True),
    "pool-pause": Case(user(PAGE, base=s.FAST, rate="15"), Habits(base_s=0.1, workers=4), fault=PAUSE),
    "pool-spike": Case(
        user(PAGE, rate="8"), Habits(base_s=0.1, workers=3), fault="spike load factor=5 @4s for 2s"),
    "keep-alive-expires": Case(
        user(PAGE, wait="constant(1)"), Habits(idle_s=0.5), users(10), kill()),
}

LOADS = {
    "visits-stop-timeout": Case(
        user(s.visit(10), wait="constant(0)"), limits=(*USUAL, "rate > 7"), way="host",
        options="-u 5 -t 6s --stop-timeout 30"),
    "visits-cut-by-the-end": Case(
        user(s.visit(6)), load=users(6, "11s"), limits=(*USUAL, "fail_ratio{task:Shopper.browse} < 1%")),
    "visits-longer-than-the-run": Case(user(s.visit(100)), load=users(5, "6s"), limits=USUAL),
    "visits-at-a-rate": Case(
        user(s.visit(6), rate="3 for 6s"), limits=(*USUAL, "p95{task:Shopper.browse} < 5s")),
    "tasks-always-long": Case(
        user(get("/report?wait=3")), load=users(6, "11s"), limits=(*PATIENT, "p95{task:Shopper.browse} < 5s"),
        replies=("200 /report",)),
    "tasks-of-two-lengths": Case(
        user(PAGE, task("export", s.visit(6), 6)), load=users(8, "10s"),
        limits=(*USUAL, "fail_ratio{task:Shopper} < 1%")),
    "rate-few-empty-tasks": Case(s.TURNS + user(s.SKIP_ONE_IN_25, rate="20 for 6s"), limits=USUAL),
    "rate-few-empty-tasks-workers": Case(
        s.TURNS + user(s.SKIP_ONE_IN_25, rate="20 for 6s"), limits=USUAL, options="--workers 2"),
    "rate-task-set-with-exit": Case(s.SECTIONS, load=users(5, "5s", rate="20"), limits=USUAL),
    "rate-task-set-with-exit-workers": Case(
        s.SECTIONS + "    load = Load(rate='20 for 5s')\n", limits=USUAL, options="--workers 2"),
    "rate-idle-class": Case(
        user(PAGE, rate="10 for 5s") + user("pass", name="Idler", rate="5 for 5s"),
        limits=("p95{class:Shopper} < 1s",)),
    "classes-in-turn": Case(
        user(PAGE, rate="10 for 4s") + user(get("/list"), name="Reader", rate="20 for 4s", start="after Shopper"),
        limits=(*USUAL, "p95{class:Reader} < 1s"), replies=("200 /page", "200 /list")),
    "ramp-then-peak": Case(
        user(PAGE, rate="0..10 in 4s, 40 for 3s, 10 for 6s"), Habits(base_s=0.08, workers=3), limits=PATIENT),
    "ramp-then-two-peaks": Case(
        user(PAGE, users="0..4 in 4s, 4..20 in 1s, 20 for 2s, 4 for 5s, 20 for 2s, 4 for 5s"),
        Habits(base_s=0.04, workers=2), limits=USUAL),
    "ramp-up-and-down": Case(
        user(PAGE, users="0..12 in 4s, 12 for 4s, 12..0 in 3s"), Habits(base_s=0.06, workers=2), limits=USUAL),
    "stages-plain-locust": Case(
        user(PAGE, rate="0..10 in 3s, 30 for 3s, 10 for 5s"), limits=USUAL, way="locust", options="--processes 2"),
    "workers-kill": Case(user(PAGE), Habits(base_s=0.03, tail=0.8), users(6), kill(), options="--workers 2"),
    "workers-spike": Case(
        user(PAGE), load=users(4), fault="spike load factor=3 @4s for 3s", options="--workers 2"),
}

FOLLOWERS_AND_CONNECTIONS = {
    "follower-failed-reads": Case(
        s.mails("10s") + user(s.BUY), Habits(mail_delay_s=0.5, mail_refusal_every=5), users(3), PAUSE,
        replies=(*MAILS, "503 /mails"), handled=(503,)),
    "follower-failed-reads-no-fault": Case(
        s.mails("10s") + user(s.BUY), Habits(mail_refusal_every=4), users(3, "10s"), limits=USUAL,
        replies=(*MAILS, "503 /mails"), handled=(503,)),
    "follower-steady-delay-kill": Case(
        s.mails("10s") + user(s.BUY), Habits(mail_delay_s=2), users(3), kill(), options="--workers 2", replies=MAILS),
    "listener-slow-stream": Case(
        user(s.READ_SLOWLY, base=s.FAST), load=users(3, "18s"), fault=kill(), replies=("200 /events",)),
    "listener-slow-rpc": Case(
        user(s.READ_PUSHES_SLOWLY, s.SUBSCRIBE, base=s.RPC), load=users(3, "18s"), fault=kill(), scheme="tcp",
        replies=("200 tick",)),
    "listener-idle-rpc": Case(
        user(s.HOLD_SUBSCRIPTION, s.SUBSCRIBE, base=s.RPC), load=users(3), fault=kill(), scheme="tcp",
        replies=("200 tick",)),
    "rpc-pause": Case(
        user(s.CALL, base=s.RPC), Habits(base_s=0.02, jitter_s=0.02), users(6), PAUSE, scheme="tcp",
        replies=("200 status",)),
    "f00d-kill": Case(
        user("self.toggle()", base="swarmproof.F00DUser"), load=users(6), fault=kill(), scheme="tcp",
        replies=("200 toggle",)),
}
# fmt: on

CASES = EVERYDAY | NOISE | LOADS | FOLLOWERS_AND_CONNECTIONS

"""Simulated loads, as functions of a seed."""

from tests.report.overload.simulated import LOGIN, Server, at_rate, closed, ramp, together


def with_login(login_s, page_s, **options):
    return Server({LOGIN: login_s, "": page_s}, **options)


def delayed(delay_s, **options):
    """Only the pages are delayed."""
    return Server(delay_s=lambda name, _: 0.05 * (name == LOGIN) or delay_s, **options)


def changing(before_s, at_s, after_s, **options):
    return Server(delay_s=lambda _, now_s: before_s if now_s < at_s else after_s, **options)


def users(server, starts_s, length_s, **options):
    return lambda seed: closed(server(), starts_s, length_s, seed=seed, **options)


def rate(server, per_s, length_s, **options):
    return lambda seed: at_rate(server(), per_s, length_s, seed=seed, **options)


#: Each with the most requests that its server can answer in a second.
OVERLOADED = {
    "users start together": (10, users(lambda: Server(0.1), together(50), 20)),
    "without think time": (10, users(lambda: Server(0.1), together(50), 20, think_s=0)),
    "without a login": (10, users(lambda: Server(0.1), together(50), 20, has_login=False)),
    "waits below a second": (100, users(lambda: Server(0.01), together(50), 12, think_s=0, has_login=False)),
    "four workers": (40, users(lambda: Server(0.1, 4), together(200), 30)),
    "slow logins": (20, users(lambda: with_login(0.3, 0.05), together(80), 60)),
    "slow logins at an unfair lock": (20, users(lambda: with_login(0.3, 0.05, jumping=0.03), together(70), 50)),
    "rather slow logins": (10, users(lambda: with_login(0.15, 0.1), together(50), 30)),
    "rather quick logins": (10, users(lambda: with_login(0.06, 0.1), together(50), 30)),
    "quick logins": (10, users(lambda: with_login(0.005, 0.1), together(50), 30)),
    "scattered work": (8.8, users(lambda: Server(0.1, scatter=0.5), together(60), 40)),
    "an unfair lock": (10, users(lambda: Server(0.1, jumping=0.12), together(50), 30)),
    "unequal names": (12, users(lambda: Server({"POST /checkout": 0.25, "": 0.05}), together(60), 30)),
    "a ramp to the end": (10, users(lambda: Server(0.1), ramp(60, 1), 60)),
    "a ramp with slow logins": (20, users(lambda: with_login(0.3, 0.05), ramp(80, 1), 120)),
    "a quick ramp": (10, users(lambda: Server(0.1), ramp(50, 10), 20)),
    "two stages": (10, users(lambda: Server(0.1), together(10) + [20 + at_s for at_s in together(50)], 50)),
    "a peak that ends": (10, users(lambda: Server(0.1), ramp(60, 2), 80, leaving=(55, 50))),
    "a rate": (20, rate(lambda: Server(0.05), lambda _: 30, 20)),
    "a rate with few users": (20, rate(lambda: Server(0.05), lambda _: 30, 20, users=40)),
    "a rising rate": (20, rate(lambda: Server(0.05), lambda at_s: 5 + at_s, 40)),
    "a rate that falls again": (20, rate(lambda: Server(0.05), lambda at_s: 40 if 10 < at_s < 25 else 5, 70)),
}

NOT_OVERLOADED = {
    "healthy": users(lambda: Server(0.05, 100), together(50), 20),
    "busy": users(lambda: Server(0.1), together(16), 40),
    "busy after a ramp": users(lambda: Server(0.1), ramp(17, 0.5), 50),
    "busy workers": users(lambda: Server(0.5, 8), together(34), 30),
    "one slow endpoint": users(
        lambda: Server(delay_s=lambda name, _: 3 if "product" in name else 0.05), ramp(50, 5), 30
    ),
    "one endpoint with a queue": users(lambda: Server({"GET /product": 0.2}), ramp(80, 2), 60),
    "a fixed delay": users(lambda: Server(3, 1000), together(50), 20),
    "a fixed delay without think time": users(lambda: Server(0.5, 1000), together(50), 20, think_s=0),
    "a scattered delay": users(lambda: Server(3, 1000, scatter=0.6), together(50), 30),
    "a very scattered delay": users(lambda: Server(1, 1000, scatter=1.2), ramp(100, 30), 30),
    "a fixed delay in a ramp": users(lambda: Server(2, 1000, scatter=0.3), ramp(60, 1), 60),
    "a fixed delay after quick logins": users(lambda: delayed(3, scatter=0.4), ramp(50, 10), 20),
    **{
        f"a delay of {delay_s} s after queued logins": users(
            lambda delay_s=delay_s: delayed(delay_s, work_s={LOGIN: 0.1}), together(50), 30
        )
        for delay_s in (1, 2, 3)
    },
    "a delay after logins that hold all up": users(
        lambda: delayed(2, work_s={LOGIN: 0.3, "": 0.001}), together(50), 50
    ),
    **{
        f"logins that pass, in {length_s} s": users(lambda: with_login(0.3, 0.05), together(36), length_s)
        for length_s in (10, 13, 16, 20, 40)
    },
    "first requests that pass": users(lambda: Server(0.1), together(150), 14, think_s=60, has_login=False),
    "a stall": users(lambda: Server(0.05, 100, stall_s=(12, 17)), together(50), 20),
    "a stall until the end": users(lambda: Server(0.05, 100, stall_s=(12, 30)), ramp(50, 5), 20),
    "a stall at the start": users(lambda: Server(1, 1000, stall_s=(0, 5)), together(50), 20),
    "a slowdown": users(lambda: changing(0.05, 8, 2), together(50), 30),
    "an early slowdown": users(lambda: changing(0.05, 3, 4), together(50), 30),
    "a slowdown after a ramp": users(lambda: changing(0.05, 30, 0.6), ramp(100, 5), 70),
    "a slowdown in a ramp": users(lambda: changing(0.05, 30, 3), ramp(120, 2), 60),
    "a cache that warms": users(lambda: changing(5, 4, 2), together(50), 30),
    "a rate limiter": users(lambda: Server(0.2, 1000, most_per_s=10), ramp(60, 2), 40),
    "a rate below the ceiling": rate(lambda: Server(0.05), lambda _: 16, 30),
    "a rate and a fixed delay": rate(lambda: Server(2, 1000, scatter=0.4), lambda _: 30, 20),
    "a rate with too few users": rate(lambda: Server(1, 1000, scatter=0.3), lambda _: 30, 20, users=15),
    "a rate and a slowdown": rate(lambda: changing(0.05, 10, 2), lambda _: 30, 30, users=30),
    "a rate and a stall": rate(lambda: Server(0.05, stall_s=(10, 16)), lambda _: 17, 30),
}

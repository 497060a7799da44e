"""Records of requests that ended on another page."""

from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import OK
from swarmproof.records.service.diverted_samples import Diversion, RedirectKind
from tests.judge.limits.load import LENGTH_S, START_S, Load, ns

PAGE, FORM, USERS = "GET /account", "POST /order", 4


class Visits(Load):
    """Four users that have each submitted `POST /enter` in `on_start`."""

    def __init__(self):
        super().__init__()
        self.evidence = Evidence()
        self.account = self.evidence.load.classes["Member"]
        self.account.started = USERS
        self.account.start_requests.add("POST /enter")
        for users in (self.account.asked, self.account.running):
            users.update(dict.fromkeys(range(START_S, START_S + LENGTH_S), USERS))

    def reached(self, count, took_s, name=PAGE, seconds=range(2, 18)):
        for number in range(count):
            end_ns = ns(seconds[number % len(seconds)] + 0.5)
            self.recorder.record(name, end_ns - int(took_s * 1e9), end_ns - int(took_s * 1e9), end_ns)
            self.account.count_request(name, OK)
        return self

    def diverted(self, count, took_s, name=PAGE, seconds=range(2, 18), **how):
        diversion = Diversion("Member", name, "/enter", RedirectKind.TEMPORARY, True)._replace(**how)
        for number in range(count):
            self.evidence.diverted_samples.count(diversion, START_S + seconds[number % len(seconds)], int(took_s * 1e6))
        return self.reached(count, took_s, name, seconds)

    def store(self):
        store = super().store()
        store.evidence.add(self.evidence.take())
        return store

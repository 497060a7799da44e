"""Users whose script a test writes by hand, as a generator that yields how long its user waits."""

from swarmproof.judge.case import Protocol
from tests.judge.outages.simulator.user import CLASS, User
from tests.judge.outages.simulator.world import World


class Member(User):
    def __init__(self, crowd):
        super().__init__(crowd)
        self.crowd = crowd

    def request(self, name, **how):
        if not (yield from super().request(name, **how)):
            self.crowd.harmed.add(self.number)

    def connect(self):
        if self.crowd.is_down:
            self.lose_connection()
        while self.crowd.is_down:
            self.dial(fails=True)
            yield 0.2
        self.dial()


class Crowd(World):
    """By default the server is down from 10 s to 12 s, so the deadline is at 22 s."""

    def __init__(self, script, *, users=20, seed=0, faults=((10, 12),), end_s=40):
        super().__init__(1, end_s)
        self.rng.seed(seed)
        self.periods, self.account = faults, self.evidence.load.classes[CLASS]
        #: The users of which a request has failed.
        self.harmed = set()
        self.load["users"] = users
        self.facts["targets"] = [{"name": "db", "kind": "command", "address": "tcp://127.0.0.1:7000"}]
        for period in faults:
            self.kill(*period)
        for process in (self.reports(), *(script(Member(self)) for _ in range(users))):
            self.start(process, self.rng.random() / 2)
        self.stop_at(end_s)

    @property
    def is_down(self):
        return any(begin_s <= self.now_s < end_s for begin_s, end_s in self.periods)

    def case(self, **limits):
        self.facts["thresholds"] = limits
        case = super().case()
        case.protocol = Protocol()
        return case

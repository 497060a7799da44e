"""Random user classes with a `Load`, and what each must send. The arithmetic shares no code with swarmproof."""

import math
import random
from dataclasses import dataclass, field
from fractions import Fraction

HEAD = """
import time
import locust, swarmproof
from locust import SequentialTaskSet, constant, task
from swarmproof import Load, setup

@setup
def token(client):
    yield client.get("/token").text
    client.get("/clean-up")

def send(user, step):
    path = f"/{type(user).__name__}/{step}"
    user.client.get(f"{path}?{token()}", name=path)

def visit(user):
    send(user, "first")
    time.sleep(user.pause_s)
    send(user, "last")

class Steps(SequentialTaskSet):
    @task
    def first(self):
        send(self.user, "first")
        time.sleep(self.user.pause_s)

    @task
    def last(self):
        send(self.user, "last")

class Session:
    wait_time = constant(0.02)

    def on_start(self):
        send(self, "login")

    def on_stop(self):
        send(self, "logout")
"""
CLASS = """
class {name}(Session, {base}):
    load = Load(**{load})
    tasks, pause_s = [{work}], {pause_s}
"""
BASES = ["locust.HttpUser", "locust.FastHttpUser", "swarmproof.FastHttpUser"]
KINDS = ["rate", "limited_rate", "counted_rate", "iterations", "iterations_per_user", "user_stages"]


@dataclass
class UserClass:
    name: str
    load: dict = field(default_factory=dict)
    #: The first level, the last level and the seconds of each stage of its rate or users.
    stages: list = field(default_factory=list)
    #: None if the number depends on the machine's speed.
    tasks: int | None = None
    most_users: float = math.inf
    source: str = ""

    def integral(self, until_s=math.inf):
        total, left_s = Fraction(), until_s - self.load.get("start", 0)
        for first, last, length_s in self.stages:
            part_s = Fraction(max(0, min(left_s, length_s)))
            total += first * part_s + Fraction(last - first) * part_s**2 / (2 * length_s)
            left_s -= length_s
        return total

    def draw_stages(self, rng, levels):
        while not self.integral():
            firsts = rng.choices([0, 0, *levels], k=rng.randint(1, 3))
            self.stages = [(first, rng.choice([first, first, 0, *levels[:2]]), rng.randint(1, 2)) for first in firsts]
        return ", ".join(
            f"{float(first):g} for {length_s}s"
            if first == last
            else f"{float(first):g}..{float(last):g} in {length_s}s"
            for first, last, length_s in self.stages
        )


def random_class(rng, kind, is_fresh):
    one = UserClass(f"{'Fresh' * is_fresh}{kind.title().replace('_', '')}", {"fresh_session": is_fresh})
    if rng.random() < 0.5:
        one.load["start"] = rng.randint(1, 6) / 2
    if "rate" in kind.split("_"):
        one.load["rate"] = one.draw_stages(rng, [Fraction(rng.randint(1, 70), 10) for _ in range(5)])
        one.tasks = math.ceil(one.integral())
        if kind == "limited_rate":  # enough for all arrivals, so that no stall of the machine makes one wait
            one.most_users = one.load["users"] = one.tasks + 3
        elif kind == "counted_rate":
            one.tasks = one.load["iterations"] = rng.randint(1, one.tasks)
    elif kind == "user_stages":
        one.most_users = rng.randint(2, 4)
        one.load["users"] = f"{one.draw_stages(rng, range(1, one.most_users))}, {one.most_users} for 2s"
    else:
        one.most_users = one.load["users"] = rng.randint(1, 5)
        one.load[kind] = rng.randint(1, 14 if kind == "iterations" else 5)
        one.tasks = one.load[kind] * (1 if kind == "iterations" else one.most_users)
    work, pause_s = rng.choice(["visit", "Steps"]), rng.choice([0.1, 0.3, 0.6])
    one.source = CLASS.format(name=one.name, base=rng.choice(BASES), load=one.load, work=work, pause_s=pause_s)
    return one


def random_script(seed):
    """Return the source and the classes: each kind of load, with and without fresh sessions."""
    rng = random.Random(seed)
    classes = [random_class(rng, kind, is_fresh) for kind in KINDS for is_fresh in (False, True)]
    return HEAD + "".join(one.source for one in classes), classes

"""The users of one process, with made-up times in seconds."""

import msgpack

from swarmproof.load.tracking.class_service import ProcessService
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import Evidence


def ns(seconds):
    return round(seconds * 1e9)


class Process:
    def __init__(self):
        self.service, self.stored, self.reports = ProcessService(), Evidence(), []

    def user(self):
        return UserService(self.service.of_class("User"))

    def report(self, at_s):
        evidence = Evidence()
        list(self.service.report(evidence, "worker", ns(at_s)))
        self.reports.append(msgpack.packb(evidence.take()))
        self.stored.add(msgpack.unpackb(self.reports[-1], strict_map_key=False))
        return self.stored.interruptions.rows()

    @property
    def account(self):
        return self.stored.load.classes["User"]

    @property
    def unserved(self):
        return self.account.unserved


def reply(user, *times_s, name="GET /", took_s=0.01, to=""):
    for at_s in times_s:
        if to and not user.repeat_redirect(name, to):
            user.note_redirect(name, to)
        user.note_reply(name, ns(at_s - took_s), ns(at_s))


def fail(user, *times_s, name="GET /"):
    for at_s in times_s:
        user.note_failure(name, ns(at_s - 0.01), ns(at_s))


def ticks(user, first_s, stop_s, name="push tick"):
    for tenth in range(first_s * 10, stop_s * 10):
        user.note_push(name, ns(tenth / 10))

"""Synthetic records of a deploy."""

from swarmproof.records.run.faults import FaultRecord
from tests.judge.synthetic import S

START = 1000 * S


def at(seconds):
    return START + int(seconds * S)


def a_fault(kind, target, from_s, to_s, number=2, **more):
    times = {"requested_ns": at(from_s), "effect_ns": at(from_s), "healed_ns": at(to_s)}
    return FaultRecord(number, kind, target, target, took_effect=True, **times, **more)

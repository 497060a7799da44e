"""Which service is named after a fault or a missed limit."""

from swarmproof.report.hops.waiting import WaitingQuestion, find_waiting
from swarmproof.report.topics.waiting import waiting_text
from tests.report.hops.sketches import BEGIN_S, PERIOD, S


def after_fault(record):
    return checked(find_waiting(record, WaitingQuestion(PERIOD, fault_ns=(BEGIN_S + 15) * S)))


def over_limit(record, limit_s=0.5, share=1.0):
    return checked(find_waiting(record, WaitingQuestion(PERIOD, [PERIOD], limit_s, share=share)))


def checked(waiting):
    assert waiting.service in waiting_text(waiting)
    return waiting

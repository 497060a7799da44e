"""Records of requests that hung."""

from tests.judge.limits.load import LENGTH_S, Load, ns


def with_waits(name, since_s, load=None):
    load = load or Load()
    for at_s in since_s:
        load.recorder.cancelled(name, ns(at_s), ns(at_s), ns(LENGTH_S - 0.001))
    return load.store()

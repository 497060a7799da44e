"""Hops through Unix sockets."""

from dataclasses import replace

from swarmproof.records.hops import HopFigures


def unix(*, hidden=0, proxied=0, unaccepted=0, active=0, idle=0):
    """`hidden` and `proxied` connections do not show whether they carry a call."""
    seen, doubtful = unaccepted + active, hidden + proxied
    queue = HopFigures(unanswered=seen, unread=unaccepted, unaccepted=unaccepted, ages=[seen], connections=seen + idle)
    return replace(queue, unix_connections=doubtful, proxied=proxied, uncounted=seen + idle + doubtful)

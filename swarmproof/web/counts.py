"""Keeps Locust's statistics current for its page, and says since when the pages count and which workers are missing."""

import functools
from collections.abc import Callable
from typing import Any

from flask import g
from locust import runners

from swarmproof.core.listing import name_some
from swarmproof.report.names import short_name
from swarmproof.report.numbers import some
from swarmproof.web.live_run import LiveRun

type _View = Callable[..., Any]


def of_one_moment(live: LiveRun) -> Callable[[_View], _View]:
    """Return a wrapper for Locust's view of the statistics, whose cache must not outlast a state, a test or a reset."""

    def wrap(view: _View) -> _View:
        clear_cache = getattr(view, "clear_cache", lambda: None)  # a script may have replaced the view
        cached_in: object = None

        @functools.wraps(view)
        def current() -> Any:
            nonlocal cached_in
            g.state_of_figures = live.page_state
            if (moment := (live.page_state, live.epoch)) != cached_in or not live.is_loading:
                clear_cache()
            cached_in = moment
            return view()

        return current

    return wrap


def with_current_state(figures: dict[str, Any], live: LiveRun) -> dict[str, Any]:
    """Add the state to Locust's statistics. Its page keeps those that say "stopped", so they must be the last ones."""
    state = live.page_state
    if state == runners.STATE_STOPPED != g.get("state_of_figures", state):
        state = runners.STATE_STOPPING
    return figures | _missing_workers(figures, live) | {"state": state, "swarmproof_epoch": live.epoch}


def _missing_workers(figures: dict[str, Any], live: LiveRun) -> dict[str, Any]:
    """Show silent workers as Locust would. Its runner is not told of them, because they may return with their users."""
    if not (lost := live.lost_workers):
        return {}
    missing = {"state": runners.STATE_MISSING, "user_count": 0}
    workers = [worker | missing if worker["id"] in lost else worker for worker in figures.get("workers", ())]
    return {"workers": workers, "worker_count": len(live.responding_workers), "user_count": live.users}


def page_counts(live: LiveRun) -> dict[str, Any]:
    """Return what page.counts.js needs in Locust's page."""
    since = _warm_up_end(live)
    return {"epoch": live.epoch, "notes": notes(live) | ({"warm-up": f"Counted since {since}."} if since else {})}


def period_text(live: LiveRun) -> str:
    """Say what the live page, our tabs and the report count; "" before the first test."""
    since = _warm_up_end(live) or "the start of the test"
    return f"{some(live.total().count, 'request')} since {since}" if live.start_ns else ""


def _warm_up_end(live: LiveRun) -> str:
    if (measured := live.store.measured()) is live.store:
        return ""
    return f"the end of the warm-up at {max(0.0, live.elapsed_s(measured.start_ns or 0)):.1f} s"


def notes(live: LiveRun) -> dict[str, str]:
    """Return, by their subject, the sentences that both pages show with their figures. An ordinary test has none."""
    texts = {"workers": _workers_note(live), "reset": live.reset_note, "unanswered": _unanswered_note(live)}
    return {subject: f"{text}." for subject, text in texts.items() if text}


def _unanswered_note(live: LiveRun) -> str:
    """Locust knows only successes and failures, and such a request is neither."""
    if not (waiting := live.store.measured().unanswered()):
        return ""
    total = some(sum(number for number, _ in waiting.values()), "request")
    names = name_some([f"{number} × {short_name(name)}" for name, (number, _) in waiting.items()])
    return (
        f"Locust's tables omit {total} that had no reply yet when the users were stopped ({names}), "
        "which the percentiles, the live page and the report count as unknown"
    )


def _workers_note(live: LiveRun) -> str:
    if not (lost := sorted(live.lost_workers)):
        return ""
    who = f"Worker{'s' if lost[1:] else ''} {name_some(lost)}"
    if not (live.is_loading or live.is_stopping):
        return f"{who} {'were' if lost[1:] else 'was'} lost"
    silent = f"{who} stopped responding"
    if live.is_stopping or live.responding_workers:
        return silent
    return f"{silent}. No worker is left: the test ends after {runners.MASTER_HEARTBEAT_TIMEOUT} s without one"

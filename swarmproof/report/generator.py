"""Whether the load generator can be believed, in a few sentences, and what to do if not."""

from typing import Any

from swarmproof.report.json_values import mapping, objects
from swarmproof.report.numbers import count, in_words, some

#: Seconds in which the generator was too busy that are named.
_SECONDS_NAMED = 5


def generator_lines(load: dict[str, Any]) -> list[str]:
    """Of run.json's `load`; [] when it says nothing."""
    lines = [_early_end(load), _own_delay(load), _busy_seconds(load), arrivals_text(load), clock_text(load)]
    if load.get("kernel_times") is False:
        lines.append("--receive-times kernel is unavailable, so response times end when the generator read the reply")
    lines.append(unanswered_text(load.get("unanswered")))
    lines += [
        f"{feed['file']} ran out after {some(feed['rows'], 'row')}; further reads got no data"
        for feed in load.get("used_up_feeds") or ()
    ]
    lines.append(cross_check(load.get("little")))
    lines.append(lost_text(load))
    lines.append(str(load.get("generator_advice") or ""))
    return [line for line in lines if line]


def _early_end(load: dict[str, Any]) -> str:
    if not load.get("ended_by_script"):
        return ""
    return (
        f"the script ended the run after {(load['end_ns'] - load['start_ns']) / 1e9:.1f} s of {load['run_time_s']:g} s"
    )


def _own_delay(load: dict[str, Any]) -> str:
    """What the generator's own part in the response times was, and how busy it was."""
    parts = []
    p99_s, max_s = load.get("hub_lag_p99_s"), load.get("hub_lag_max_s")
    if isinstance(p99_s, int | float):
        parts.append(f"added up to {in_words(p99_s)} to 99 % of the requests{_worst(max_s)}")
    p99_s, max_s = load.get("unread_p99_s"), load.get("unread_max_s")
    if isinstance(p99_s, int | float):
        parts.append(f"read 99 % of the replies within {in_words(p99_s)}{_worst(max_s)}")
    share = load.get("generator_cpu_share")
    if isinstance(share, int | float):
        parts.append(f"used {share:.0%} of a core")
    return f"the generator {', '.join(parts)}" if parts else ""


def _worst(max_s: Any) -> str:
    return f" (worst: {in_words(max_s)})" if isinstance(max_s, int | float) else ""


def _busy_seconds(load: dict[str, Any]) -> str:
    """Seconds in which it was late by more than timers explain."""
    lagged, start_ns = load.get("lagged_seconds"), load.get("start_ns")
    if not isinstance(lagged, list) or not lagged:
        return ""
    which = ""
    if isinstance(start_ns, int):
        named = ", ".join(f"{max(0, second - start_ns // 1_000_000_000)} s" for second in lagged[:_SECONDS_NAMED])
        which = f" (at {named}{', ...' if len(lagged) > _SECONDS_NAMED else ''})"
    whose = "that second" if len(lagged) == 1 else "those seconds"
    return f"the generator was overloaded for {some(len(lagged), 'second')}{which}: latencies in {whose} are unreliable"


def arrivals_text(load: dict[str, Any]) -> str:
    """What became of the requests that were due in an open load; "" in a closed one."""
    if not load.get("rate"):
        return ""
    issued, dropped, unissued = (load.get(name) for name in ("issued", "dropped", "unissued"))
    parts = [f"{count(issued)} issued"] if isinstance(issued, int) else []
    parts += [f"{count(dropped)} dropped" if dropped else "none dropped"] if isinstance(dropped, int) else []
    parts += [f"{count(unissued)} due when the run ended"] if unissued else []
    text = f"arrivals at {load['rate']} per second: {', '.join(parts) or 'no counts were recorded'}"
    if dropped:
        text += " (no user was free in time: use more users (-u, --depth) or workers, or a lower rate)"
    return text


def unanswered_text(unanswered: Any) -> str:
    """Of run.json's `load.unanswered`: which requests still waited when their users were stopped; "" for none."""
    if not isinstance(unanswered, dict) or not unanswered.get("count"):
        return ""
    number = int(unanswered["count"])
    were = "one request was" if number == 1 else f"{count(number)} requests were"
    longest = in_words(float(unanswered["longest_s"]))
    return f"{were} unanswered when the users were stopped, after up to {longest}"


def cross_check(little: Any) -> str:
    """Of run.json's `load.little`: do the measured times fill the users' time (Little's law)? "" when nobody asked.

    A user waits for a reply or thinks; with `--depth` each of its requests in flight counts as one.
    """
    if not isinstance(little, dict) or "found" not in little:
        return ""
    found, expected = float(little["found"]), float(little["lanes"])
    what = "users waiting or thinking" if little.get("think_ms") else "requests in flight"
    text = f"{_about(found)} {what}, {_about(expected)} expected"
    match little.get("holds"):
        case True:
            return f"cross-check passed: {text}"
        case False:
            return f"cross-check FAILED: {text}; some of the users' time is unaccounted for; use more workers"
    return f"the run was too short for a cross-check: {text}"


def _about(number: float) -> str:
    return count(round(number)) if number >= 100 else f"{number:.3g}"


def clock_text(load: dict[str, Any]) -> str:
    """How far apart the clocks of the workers' machines are; "" when they share one."""
    known = objects(list(mapping(load.get("clocks")).values()))
    apart = [clock for clock in known if not clock.get("shared")]
    if not apart:
        return ""
    error_s = max(float(clock.get("error_s") or 0.0) for clock in apart)
    return f"{len(apart)} of {len(known)} workers have separate clocks, with offsets known to ±{in_words(error_s)}"


def lost_text(load: dict[str, Any]) -> str:
    """Which requests went with lost workers, "" when none was lost."""
    lost = load.get("lost_workers") or []
    if not lost:
        return ""
    parts = []
    unreported, about = load.get("unreported_requests"), load.get("unsalvaged_requests_about")
    if unreported:
        parts.append(f"{unreported} requests recorded but not reported are missing from Locust's table only")
    if about:
        parts.append(f"about {about} requests are missing from all results")
    if arrivals := load.get("lost_arrivals_about"):
        parts.append(f"about {arrivals} arrivals were not issued or not reported")
    who = f"{len(lost)} workers were" if len(lost) > 1 else "one worker was"
    return f"{who} lost: {'; '.join(parts) or 'no recorded data is missing'}"

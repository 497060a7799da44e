"""A deploy in the report: its phases in words, and a timeline of the version that each instance ran."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.deploys import MIGRATION, ROLLBACK, Deploy, Period, Phase
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.contents import Contents
from swarmproof.report.failures import cut
from swarmproof.report.templating import element, svg

_WIDTH, _LEFT, _RIGHT, _TOP, _ROW, _BAR = 900, 190, 24, 24, 24, 16
_NAME_CHARS: Final = 22
_CHAR: Final = 6.7
_MAX_INSTANCES: Final = 40
_TICKS: Final = 8
_MIN_BAR: Final = 2.0


class _Bar(NamedTuple):
    style: str
    label: str
    period: Period


def deploy_lines(contents: Contents, fault: FaultRecord) -> list[str]:
    """One line for each phase of the fault's deploy, and one on the two versions; none for another fault."""
    if (deploy := fault.deploy) is None or not deploy.phases:
        return []
    end_ns = _end_ns(contents, deploy)
    lines = [f"{_title(deploy, phase)} {_course(contents, phase)}" for phase in deploy.phases]
    if periods := deploy.side_by_side(end_ns):
        total_s = sum(end - begin for begin, end in periods) / NS_PER_S
        times = " and ".join(_times(contents, *period) for period in periods)
        what = "versions" if deploy.changes else "pods"
        lines.append(f"old and new {what} ran side by side for {total_s:.2f} s, {times}")
    elif deploy.changes:
        has_new = any(one.is_new for one in deploy.instances)
        lines.append("old and new versions never ran side by side" if has_new else "the new version was never ready")
    return lines


def side_by_side_bands(contents: Contents) -> list[list[float]]:
    """For the charts: from and to, in seconds of the load."""
    deploys = [fault.deploy for fault in contents.faults if fault.deploy]
    periods = [period for deploy in deploys for period in deploy.side_by_side(_end_ns(contents, deploy))]
    return [[round(contents.elapsed_s(at_ns), 3) for at_ns in period] for period in periods]


def deploy_timeline(contents: Contents, fault: FaultRecord) -> str:
    """The SVG, or "" for another fault."""
    if (deploy := fault.deploy) is None or not deploy.phases:
        return ""
    end_ns, first_ns = _end_ns(contents, deploy), deploy.phases[0].from_ns
    last_ns = max(first_ns, *(phase.to_ns or end_ns for phase in deploy.phases))
    margin_ns = max((last_ns - first_ns) // 8, NS_PER_S // 4)
    shown = first_ns - margin_ns, max(last_ns, min(last_ns + margin_ns, end_ns))

    def x(at_ns: int) -> float:
        share = (min(max(at_ns, shown[0]), shown[1]) - shown[0]) / (shown[1] - shown[0])
        return _LEFT + share * (_WIDTH - _LEFT - _RIGHT)

    rows = list(_rows(deploy, shown, end_ns))
    height, parts = _TOP + _ROW * len(rows) + 4, []
    for tick in range(_TICKS + 1):
        at_ns = shown[0] + tick * (shown[1] - shown[0]) // _TICKS
        parts.append(element("line", "tick", x1=x(at_ns), x2=x(at_ns), y1=_TOP - 4, y2=height))
        parts.append(
            element("text", "time", f"{contents.elapsed_s(at_ns):.1f} s", x=x(at_ns), y=12, text_anchor="middle")
        )
    for number, (name, bars) in enumerate(rows):
        top = _TOP + _ROW * number
        parts.append(element("text", "op", _short(name), x=0, y=top + 13))
        for style, label, (begin, end) in bars:
            width, title = max(x(end) - x(begin), _MIN_BAR), element("title", None, f"{name}: {label}")
            parts.append(element("rect", style, title, x=x(begin), y=top, width=width, height=_BAR, rx=2))
            if width > _CHAR * len(label) + 8:
                parts.append(element("text", "inbar", label, x=x(begin) + 4, y=top + 12))
    return svg("timeline", f"Timeline of the deploy of {deploy.service}", _WIDTH, height, *parts)


def _rows(deploy: Deploy, shown: Period, end_ns: int) -> Iterator[tuple[str, list[_Bar]]]:
    for phase in deploy.phases:
        style, label = ("phase", "") if phase.is_complete else ("incomplete", "not completed")
        yield phase.name, [_Bar(style, label or phase.name, (phase.from_ns, phase.to_ns or shown[1]))]
    for name in list(dict.fromkeys(one.name for one in deploy.instances))[:_MAX_INSTANCES]:
        bars = []
        for run in (one for one in deploy.instances if one.name == name):
            begin_ns = shown[0] if run.from_ns <= deploy.phases[0].from_ns else run.from_ns
            version = "new" if run.is_new else "old"
            bars.append(_Bar(version, version, (begin_ns, run.to_ns or shown[1])))
        yield name, bars
    if periods := deploy.side_by_side(end_ns):
        yield "side by side", [_Bar("both", "old and new", period) for period in periods]


def _short(name: str) -> str:
    """Pods differ at the end of their names."""
    return name if len(name) <= _NAME_CHARS else cut(name[::-1], _NAME_CHARS)[::-1]


def _end_ns(contents: Contents, deploy: Deploy) -> int:
    last_ns = max(phase.to_ns or phase.from_ns for phase in deploy.phases) if deploy.phases else 0
    load_end_ns = contents.info.load.end_ns or contents.latency.end_ns or last_ns
    return deploy.end_ns([one.deploy for one in contents.faults], load_end_ns)


def _title(deploy: Deploy, phase: Phase) -> str:
    if phase.name in (MIGRATION, ROLLBACK) or not deploy.changes:
        return f"{phase.name} of {deploy.service}"
    return f"{phase.name} of {deploy.service} with a new {' and '.join(deploy.changes)}"


def _course(contents: Contents, phase: Phase) -> str:
    if phase.to_ns is None:
        return f"from {contents.elapsed_s(phase.from_ns):.1f} s, not finished"
    return _times(contents, phase.from_ns, phase.to_ns) + ("" if phase.is_complete else ", not completed")


def _times(contents: Contents, begin_ns: int, end_ns: int) -> str:
    return f"from {contents.elapsed_s(begin_ns):.1f} s to {contents.elapsed_s(end_ns):.1f} s"

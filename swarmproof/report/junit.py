"""junit.xml: one test case per check. Names are stable across runs, because CI servers track cases by name.

CI servers publish this file, so its texts come from `swarmproof.report.published`.
"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple
from xml.etree import ElementTree

from swarmproof.judge.questions import FAILING, HARNESS_ERROR
from swarmproof.judge.verdict import distinct_names
from swarmproof.records.run_directory import JUNIT_XML, RunDirectory, write_atomically
from swarmproof.report.contents import Contents
from swarmproof.report.published.lines import (
    ABORTED,
    NOT_JUDGED,
    SEE_REPORT,
    check_text,
    failure_lines,
    main_reason,
    problems_of,
    public,
    waiting_advice,
)
from swarmproof.report.published.problems import Problem, limit_text
from swarmproof.report.reading import read_contents
from swarmproof.report.stored_verdict import StoredCheck
from swarmproof.report.topics.recovery import recovery_time_text
from swarmproof.report.wording import encodable

_TAGS: Final = {
    "invalid": "failure",
    "missed": "failure",
    "unknown": "error",
    "not applicable": "skipped",
    "not claimed": "skipped",
}
#: The checks whose failure the place where requests waited can explain.
_OF_WAITING: Final = ("liveness", "thresholds")


class _Case(NamedTuple):
    name: str
    verdict: str
    message: str
    #: The lines that follow the message of a failure or an error.
    details: Sequence[str] = ()


def write_junit(run: RunDirectory, contents: Contents | None = None) -> Path:
    """Write junit.xml into the run directory; returns its path. Pass `contents` if the run is already read."""
    path = run.file(JUNIT_XML)
    write_atomically(path, render_junit(contents or read_contents(run)))
    return path


def render_junit(contents: Contents) -> str:
    """Return the text of junit.xml. It has a failure or an error unless the run and its command succeeded."""
    result, problems = contents.result, problems_of(contents)
    cases = [case for check in contents.stored.checks for case in _cases_of(check, problems, contents)]
    cases = cases or [_Case("verdict", "unknown", NOT_JUDGED)]
    if result.harness_problems:
        errors = [problem for problem in problems if problem.effect == HARNESS_ERROR]
        cases.append(_Case("harness", "unknown", errors[0].text if errors else HARNESS_ERROR, _details(errors)))
    elif result.exit_code != 0 and not any(_TAGS.get(case.verdict) in ("failure", "error") for case in cases):
        cases.append(_Case("verdict", "unknown", main_reason(result, contents.stored), _details(problems)))
    if (locust := result.locust) is not None:
        cases.insert(0, _Case("requests", "invalid" if locust.code else "valid", locust.reason))
    return _render_suite(contents.scenario, cases, _reasons(contents), _seconds(contents), contents.info.labels)


def _cases_of(check: StoredCheck, problems: Sequence[Problem], contents: Contents) -> Iterator[_Case]:
    """The check `thresholds` has one case per threshold, so that a CI server names the missed one."""
    own = [problem for problem in problems if problem.check == check.name and problem.effect in FAILING]
    advice = [f"next: {step}"] if check.name in _OF_WAITING and own and (step := waiting_advice(contents)) else []
    if check.name == "thresholds" and check.limits.with_default:
        for result in check.limits.with_default:
            yield _Case(f"threshold {result.limit}", result.verdict, limit_text(result), advice + _steps(own))
        if check.limits.aborted:
            yield _Case("threshold not aborted", "missed", ABORTED, _steps(own))
        return
    parts = [check_text(check), *(problem.text for problem in own[:1])]
    parts += [public(recovery_time_text(contents))] if check.name == "liveness" else []
    yield _Case(public(check.name), check.verdict, "; ".join(filter(None, parts)), _details(own) + advice)


def _details(problems: Sequence[Problem]) -> list[str]:
    """The message has the first problem."""
    return [*list(dict.fromkeys(problem.text for problem in problems))[1:], *_steps(problems)]


def _steps(problems: Sequence[Problem]) -> list[str]:
    return list(dict.fromkeys(f"next: {problem.next_step}" for problem in problems if problem.next_step))


def render_single_case(name: str, verdict: str, reason: str) -> str:
    """Return JUnit XML with one test case, for a result that is not that of one run. `reason` is published as it is."""
    return _render_suite(name, [_Case("verdict", verdict, reason)], "", 0.0, {})


def _render_suite(
    scenario: str, checks: Sequence[_Case], reasons: str, seconds: float, labels: Mapping[str, str]
) -> str:
    names = distinct_names([(check.name, check.verdict) for check in checks])
    cases = [_element(scenario, check._replace(name=name), reasons) for name, check in zip(names, checks, strict=True)]
    suite = ElementTree.Element(
        "testsuite",
        name=_clean(f"swarmproof {scenario}"),
        tests=str(len(cases)),
        failures=str(sum(case.find("failure") is not None for case in cases)),
        errors=str(sum(case.find("error") is not None for case in cases)),
        skipped=str(sum(case.find("skipped") is not None for case in cases)),
        time=f"{seconds:.3f}",
    )
    if labels:
        properties = ElementTree.SubElement(suite, "properties")
        for name, value in labels.items():
            ElementTree.SubElement(properties, "property", name=_clean(name), value=_clean(value))
    suite.extend(cases)
    if reasons:
        ElementTree.SubElement(suite, "system-out").text = reasons
    root = ElementTree.Element("testsuites")
    root.append(suite)
    ElementTree.indent(root)
    return '<?xml version="1.0" encoding="utf-8"?>\n' + ElementTree.tostring(root, encoding="unicode") + "\n"


def _element(scenario: str, case: _Case, reasons: str) -> ElementTree.Element:
    element = ElementTree.Element(
        "testcase", classname=_clean(f"swarmproof.{scenario}"), name=_clean(case.name), time="0"
    )
    if tag := _TAGS.get(case.verdict):
        outcome = ElementTree.SubElement(element, tag, message=_clean(case.message))
        if tag != "skipped":  # GitLab shows this text, and ignores the message
            outcome.text = _clean("\n".join(filter(None, [case.message, *case.details, SEE_REPORT, reasons])))
    else:
        ElementTree.SubElement(element, "system-out").text = _clean(case.message)
    return element


def _reasons(contents: Contents) -> str:
    """List the kinds of failure, one per line; "" if nothing failed."""
    lines = failure_lines(contents)
    return _clean("\n".join(["what failed:", *lines])) if lines else ""


def _seconds(contents: Contents) -> float:
    start, end = contents.start_ns, contents.info.load.end_ns or contents.info.end_ns
    return (end - start) / 1e9 if end is not None and start is not None else 0.0


def _clean(text: str) -> str:
    """Replace the control characters that XML cannot hold. A name may have any."""
    return encodable(
        "".join(char if char in "\t\n" or (char >= " " and char not in "\ufffe\uffff") else "�" for char in text)
    )

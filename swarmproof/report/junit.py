"""junit.xml: one test case per check. Names are stable across runs, because CI servers track cases by name."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final
from xml.etree import ElementTree

from swarmproof.core.redaction import redact
from swarmproof.judge.finding import Finding
from swarmproof.judge.questions import FAILING
from swarmproof.records.run_directory import JUNIT_XML, RunDirectory, write_atomically
from swarmproof.report.contents import Contents, read_contents
from swarmproof.report.stored_verdict import StoredCheck, by_name
from swarmproof.report.topics.failures import failure_lines
from swarmproof.report.topics.next_steps import completed
from swarmproof.report.topics.races import finding_lines, race_of
from swarmproof.report.topics.recovery import recovery_time_text
from swarmproof.report.wording import encodable

_TAGS: Final = {
    "invalid": "failure",
    "missed": "failure",
    "unknown": "error",
    "not applicable": "skipped",
    "not claimed": "skipped",
}


def write_junit(run: RunDirectory, contents: Contents | None = None) -> Path:
    """Write junit.xml into the run directory; returns its path. Pass `contents` if the run is already read."""
    path = run.file(JUNIT_XML)
    write_atomically(path, render_junit(contents or read_contents(run)))
    return path


def render_junit(contents: Contents) -> str:
    """Return the text of junit.xml. It has a failure or an error unless the run and its command succeeded."""
    result = contents.result
    checks = list(contents.stored.checks) or [_error("verdict", "; ".join(contents.notes) or "the run was not judged")]
    if result.harness_problems:
        checks.append(_error("harness", "; ".join(result.harness_problems)))
    elif result.exit_code != 0 and not any(_TAGS.get(check.verdict) in ("failure", "error") for check in checks):
        checks.append(_error("verdict", result.reason))
    if (locust := result.locust) is not None:
        verdict = "invalid" if locust.code else "valid"
        checks.insert(0, StoredCheck(name="requests", verdict=verdict, reason=locust.reason))
    findings = (
        [found for answer in result.decision.answers.values() for found in answer.findings] if result.decision else []
    )
    findings = [replace(found, next_step=completed(found.next_step, contents)) for found in findings]
    checks = [_with_recovery_time(check, contents) if check.name == "liveness" else check for check in checks]
    cases = [(case, _next_steps(check, findings)) for check in checks for case in _with_limits(check)]
    return _render_suite(contents.scenario, cases, _reasons(contents), _seconds(contents), contents.info.labels)


def _with_recovery_time(check: StoredCheck, contents: Contents) -> StoredCheck:
    text = redact(recovery_time_text(contents))
    return check | StoredCheck(reason=f"{check.reason}; {text}") if text else check


def _next_steps(check: StoredCheck, findings: Sequence[Finding]) -> list[str]:
    name = "" if check.name in ("harness", "verdict") else check.name  # their findings belong to no check
    return list(dict.fromkeys(found.next_step for found in findings if found.check == name and found.effect in FAILING))


def render_single_case(name: str, verdict: str, reason: str) -> str:
    """Return JUnit XML with one test case, for a result that is not that of one run."""
    return _render_suite(name, [(StoredCheck(name="verdict", verdict=verdict, reason=reason), [])], "", 0.0, {})


def _error(name: str, reason: str) -> StoredCheck:
    return StoredCheck(name=name, verdict="unknown", reason=reason)


def _render_suite(
    scenario: str, checks: list[tuple[StoredCheck, list[str]]], reasons: str, seconds: float, labels: Mapping[str, str]
) -> str:
    names = by_name([check for check, _ in checks])
    cases = [_case(scenario, name, *entry, reasons) for name, entry in zip(names, checks, strict=True)]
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


def _with_limits(check: StoredCheck) -> list[StoredCheck]:
    """Split the check `thresholds` into one case per threshold, so that a CI server names the missed one."""
    if check.name != "thresholds" or not check.limits.with_default:
        return [check]
    limits = [
        StoredCheck(name=f"threshold {result.limit}", verdict=result.verdict, reason=result.text)
        for result in check.limits.with_default
    ]
    if aborted := check.limits.aborted:
        limits.append(StoredCheck(name="threshold not aborted", verdict="missed", reason=aborted))
    return limits


def _case(scenario: str, name: str, check: StoredCheck, next_steps: list[str], reasons: str) -> ElementTree.Element:
    verdict, reason = check.verdict, check.reason
    case = ElementTree.Element("testcase", classname=_clean(f"swarmproof.{scenario}"), name=_clean(name), time="0")
    tag = _TAGS.get(verdict)
    if tag:
        said = f"not claimed: {reason}" if verdict == "not claimed" else reason
        outcome = ElementTree.SubElement(case, tag, message=_clean(said))
        if tag != "skipped":  # GitLab shows this text, and ignores the message
            proof = finding_lines(race)[1:] if (race := race_of(check)) else [check.counterexample.sentence]
            lines = [reason, *proof, *(f"next: {step}" for step in next_steps), "" if any(proof) else reasons]
            outcome.text = _clean("\n".join(filter(None, lines)))
    else:
        ElementTree.SubElement(case, "system-out").text = _clean(reason)
    return case


def _reasons(contents: Contents) -> str:
    """List the reasons for failed requests, one per line; "" if none failed."""
    lines = failure_lines(contents.failures)
    return _clean("\n".join(["what failed:", *lines])) if lines else ""


def _seconds(contents: Contents) -> float:
    start, end = contents.start_ns, contents.info.load.end_ns or contents.info.end_ns
    return (end - start) / 1e9 if end is not None and start is not None else 0.0


def _clean(text: str) -> str:
    """Replace the control characters that XML cannot hold. A reason may quote a server's bytes."""
    return encodable(
        "".join(char if char in "\t\n" or (char >= " " and char not in "\ufffe\uffff") else "�" for char in text)
    )

"""junit.xml: one test case per check. Names are stable across runs, because CI servers track cases by name."""

from pathlib import Path
from typing import Any, Final
from xml.etree import ElementTree

from swarmproof.records.run_directory import JUNIT_XML, RunDirectory, write_atomically
from swarmproof.report.check_names import by_name
from swarmproof.report.contents import Contents, read_contents
from swarmproof.report.json_values import mapping, objects
from swarmproof.report.result import threshold_verdict
from swarmproof.report.topics.failures import failure_lines
from swarmproof.report.topics.races import finding_lines, race_of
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
    checks = contents.checks or [
        {"name": "verdict", "verdict": "unknown", "reason": "; ".join(contents.notes) or "the run was not judged"}
    ]
    if result.harness_problems:
        checks = [*checks, {"name": "harness", "verdict": "unknown", "reason": "; ".join(result.harness_problems)}]
    elif result.exit_code != 0 and not any(
        _TAGS.get(str(one.get("verdict"))) in ("failure", "error") for one in checks
    ):
        checks = [*checks, {"name": "verdict", "verdict": "unknown", "reason": result.reason}]
    if (locust := result.locust) is not None:
        checks = [
            {"name": "requests", "verdict": "invalid" if locust.code else "valid", "reason": locust.reason},
            *checks,
        ]
    limits = [each for check in checks for each in _with_limits(check)]
    return _render_suite(contents.scenario, limits, _reasons(contents), _seconds(contents))


def render_single_case(name: str, verdict: str, reason: str) -> str:
    """Return JUnit XML with one test case, for a result that is not that of one run."""
    return _render_suite(name, [{"name": "verdict", "verdict": verdict, "reason": reason}], "", 0.0)


def _render_suite(scenario: str, checks: list[dict[str, Any]], reasons: str, seconds: float) -> str:
    cases = [_case(scenario, name, check, reasons) for name, check in by_name(checks).items()]
    suite = ElementTree.Element(
        "testsuite",
        name=_clean(f"swarmproof {scenario}"),
        tests=str(len(cases)),
        failures=str(sum(case.find("failure") is not None for case in cases)),
        errors=str(sum(case.find("error") is not None for case in cases)),
        skipped=str(sum(case.find("skipped") is not None for case in cases)),
        time=f"{seconds:.3f}",
    )
    suite.extend(cases)
    if reasons:
        ElementTree.SubElement(suite, "system-out").text = reasons
    root = ElementTree.Element("testsuites")
    root.append(suite)
    ElementTree.indent(root)
    return '<?xml version="1.0" encoding="utf-8"?>\n' + ElementTree.tostring(root, encoding="unicode") + "\n"


def _with_limits(check: dict[str, Any]) -> list[dict[str, Any]]:
    """Split the check `thresholds` into one case per threshold, so that a CI server names the missed one."""
    evidence = mapping(check.get("evidence"))
    results = objects(evidence.get("results"))
    if check.get("name") != "thresholds" or not results:
        return [check]
    limits = [
        {
            "name": f"threshold {result.get('limit')}",
            "verdict": threshold_verdict(result),
            "reason": result.get("text", ""),
        }
        for result in results
    ]
    if aborted := evidence.get("aborted"):
        limits.append({"name": "threshold not aborted", "verdict": "missed", "reason": str(aborted)})
    return limits


def _case(scenario: str, name: str, check: dict[str, Any], reasons: str) -> ElementTree.Element:
    verdict, reason = (str(check.get(field, "")) for field in ("verdict", "reason"))
    case = ElementTree.Element("testcase", classname=_clean(f"swarmproof.{scenario}"), name=_clean(name), time="0")
    tag = _TAGS.get(verdict)
    if tag:
        said = f"not claimed: {reason}" if verdict == "not claimed" else reason
        outcome = ElementTree.SubElement(case, tag, message=_clean(said))
        example = check.get("counterexample")
        if isinstance(example, dict):
            outcome.text = _clean(str(example.get("sentence", "")))
        elif (race := race_of(check)) and race.waiver:
            outcome.text = _clean("\n".join(finding_lines(race)))
        elif tag != "skipped":
            outcome.text = reasons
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

"""Puts the path of a log into a next step. The verdict cannot store it, because a run directory may be moved."""

from swarmproof.report.contents import Contents


def with_log_path(step: str, contents: Contents) -> str:
    """The step is unchanged if the run has no log of a service."""
    folder, decision = contents.run.nodes_dir, contents.result.decision
    stored = {log.parent.name for log in folder.glob("*/log")}
    names = stored & {member.name for target in contents.info.targets for member in target.members}
    if not (names and decision):
        return step
    findings = [finding for answer in decision.answers.values() for finding in answer.findings]
    name, *others = names & {finding.subject for finding in findings if finding.next_step == step} or names
    path = str(folder / ("*" if others else name) / "log")
    for placeholder in ("nodes/NAME/log", "the server's log", "the application's log"):
        step = step.replace(placeholder, path)
    return step if others else step.replace(f"the log of {name} ", f"{path} ")

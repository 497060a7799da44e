"""Runs the stages of `swarmproof new api`, and says what each one found."""

import shlex
import statistics
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import typer

from swarmproof.commands.new.api.application import Application
from swarmproof.commands.new.api.candidates import Candidate, find_candidates
from swarmproof.commands.new.api.description import Description
from swarmproof.commands.new.api.discovery import Discovery, Found
from swarmproof.commands.new.api.overlap import overlap_failure
from swarmproof.commands.new.api.pacing import WRITERS, Measured, Pace, pace_for
from swarmproof.commands.new.api.script import locustfile_text, plan_text
from swarmproof.commands.new.api.session import Login, OwnSession, needs_login
from swarmproof.commands.new.plan import USUAL_LOCUSTFILE, write_new
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.judge.verdict import plural
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.workloads.resources.api import Api, Exchange
from swarmproof.workloads.resources.proof import UPDATE

_PLAN: Final = "plan.toml"
#: The collections that are read to find the prefix, and whether the login works.
_MAX_PROBES: Final = 3
#: Large descriptions have thousands.
_MAX_SKIPPED_SHOWN: Final = 100
#: A shorter value of a header may be in the files by chance.
_MIN_UNMISTAKABLE_CHARS: Final = 8

Say = Callable[[str], None]


def write_api(
    source: str,
    *,
    host: str | None,
    command: str | None,
    headers: Sequence[str],
    skip: Sequence[str],
    folder: Path,
    is_allowed: bool,
) -> None:
    """Errors: NewFilesError, PlanError; no file was written then."""
    login = Login(headers)

    def say(line: str) -> None:
        typer.echo(login.shown(line))

    try:
        _check_folder(folder)
        application = Application(source, host, command, folder)
        _check_for_secrets(
            command or "", login, "--command would put a value of --header into the plan; use {env.NAME}"
        )
        document = application.read_file()
        with application.running():
            description = Description(document or application.download(login))
            proved, prefix, measured = _discover(description, application, login, skip, say, is_allowed=is_allowed)
        pace = pace_for(measured, has_fault=bool(command))
        texts = {
            USUAL_LOCUSTFILE: locustfile_text(proved, prefix, login, pace),
            _PLAN: plan_text(application.origin, application.target, pace),
        }
        copied = str([(prefix, one.candidate.item, one.candidate.create, one.template, one.ids) for one in proved])
        _check_for_secrets(copied, login, "a path or a body contains a value of --header, which is never written")
        _check_folder(folder)
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in texts.items():
            write_new(folder / name, text)
    except (NewFilesError, TargetError) as error:
        raise NewFilesError("\n".join(map(login.shown, str(error).split("\n")))) from None
    _show_pace(measured, pace, say)
    say(f"{folder / USUAL_LOCUSTFILE}: mixed load, checks and races for {plural(len(proved), 'resource')}")
    what = "starts the application, kills it under load," if command else "runs that load"
    say(f"{folder / _PLAN}: {what} and checks the result")
    for header in login.headers:
        typer.echo(f"set {login.variable(header)} to the value of the {header} header")
    say(f"now: swarmproof run {shlex.quote(str(folder / _PLAN))}")


def _check_folder(folder: Path) -> None:
    if any(one.exists() and not one.is_dir() for one in (folder, *folder.parents)):
        raise NewFilesError(f"{folder} is not a folder; give another --directory")
    for path in (folder / USUAL_LOCUSTFILE, folder / _PLAN):
        if path.exists() or path.is_symlink():
            raise NewFilesError(f"{path} already exists and was not changed; give another --directory")


def _check_for_secrets(text: str, login: Login, message: str) -> None:
    if any(secret in text for secret in login.secrets if len(secret) >= _MIN_UNMISTAKABLE_CHARS):
        raise NewFilesError(message)


def _discover(
    description: Description, application: Application, login: Login, skip: Sequence[str], say: Say, *, is_allowed: bool
) -> tuple[list[Found], str, Measured]:
    """Return the proved resources, the prefix of their paths, and how the application coped."""
    candidates = find_candidates(description, skip)
    if not candidates:
        raise NewFilesError(
            "the description has no resource: a path such as /notes/{id} with GET, and a POST or PUT that creates one"
        )
    _show_skipped([one for one in candidates if one.skipped], say)
    if not (tried := [one for one in candidates if not one.skipped]):
        raise NewFilesError("every resource was skipped, for the reasons above; declare yours with `Resource`")
    session = OwnSession(application.origin, login)
    prefix = _find_prefix(description, application, tried, session, has_login=bool(login.headers))
    say(f"These endpoints of {application.origin}{prefix} will be used to create, change and delete test objects:")
    for one in tried:
        methods = ", ".join(filter(None, ("GET", one.update, "DELETE" if one.can_delete else None)))
        say(f"  {one.method} {one.create}; {methods} {one.item}")
    if not is_allowed:
        _ask(application.origin)
    session.may_write = True
    discovery = Discovery(description, candidates, session, prefix)
    with session.interrupts_between_objects():
        try:
            for one in tried:
                discovery.examine(one)
                _show_result(one, discovery, say)
            failure = overlap_failure(discovery, session, prefix)
        finally:
            _clean_up(session, say)
    say(f"proved {len(discovery.proved)} of {plural(len(tried), 'resource')} with {session.requests} requests")
    if not discovery.proved:
        answered = [error for error in discovery.unproved.values() if error.status]
        if answered and all(error.status in (401, 403) for error in answered):
            raise needs_login(str(answered[0]), has_login=bool(login.headers))
        raise NewFilesError("no resource could be proved, for the reasons above; declare yours with `Resource`")
    proved = list(discovery.proved.values())
    requests = sum(one.proof.requests for one in proved)
    return (
        proved,
        prefix,
        Measured(len(proved), statistics.fmean(session.times_s), requests, application.start_s, failure),
    )


def _find_prefix(
    description: Description,
    application: Application,
    tried: Sequence[Candidate],
    session: OwnSession,
    *,
    has_login: bool,
) -> str:
    """Read some collections under each likely prefix, and return the first under which they exist."""
    base, declared = application.base_path, description.prefix
    likely = [base if base.endswith(declared) else base + declared, base or application.description_folder, base]
    paths = [one.create for one in tried if "{" not in one.create][:_MAX_PROBES]
    for prefix in dict.fromkeys(likely):
        api = Api(session, application.origin + prefix)
        replies = [api.send("GET", path) for path in paths]
        if replies and not any(reply.status for reply in replies) and "TooLarge" not in replies[0].text:
            raise NewFilesError(f"cannot reach {application.origin}; check the URL, and that the application runs")
        if replies and all(reply.status == 401 for reply in replies):
            raise needs_login(str(replies[0]), has_login=has_login)
        if any(map(_shows_endpoint, replies)):
            return prefix
    return likely[0]


def _shows_endpoint(reply: Exchange) -> bool:
    """A single-page application answers every path with HTML."""
    return reply.status in (0, 400, 401, 403, 405, 422) or (reply.ok and reply.document is not None)


def _ask(origin: str) -> None:
    if not (sys.stdin and sys.stdin.isatty()):
        raise NewFilesError(f"nothing was sent to these endpoints; add --yes to allow writes to {origin}")
    typer.echo(f"Write to {origin}? [y/N] ", nl=False)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise NewFilesError("nothing was written; --skip PATTERN leaves out some of the endpoints")


def _show_skipped(skipped: Sequence[Candidate], say: Say) -> None:
    for one in skipped[:_MAX_SKIPPED_SHOWN]:
        say(f"skipped   {one.item}: {one.skipped}")
    if len(skipped) > _MAX_SKIPPED_SHOWN:
        say(f"skipped   {len(skipped) - _MAX_SKIPPED_SHOWN} more")


def _show_result(one: Candidate, discovery: Discovery, say: Say) -> None:
    if one in discovery.unproved:
        say(f"unproved  {one.item}: {discovery.unproved[one]}")
        return
    found = discovery.proved[one]
    proof = found.proof
    say(
        f"proved    {one.item}: {', '.join(proof.operations)}"
        + (f" ({', '.join(proof.fields)})" if proof.fields else "")
    )
    for name, reason in (proof.dropped | proof.unproved).items():
        if name in found.failing_fields:
            say(f"            updates of {name} fail, and the load will send them: {reason}")
        elif name in found.doubtful_fields:
            say(f"            edits of {name} may be lost, and the load will send them: {reason}")
        elif name != UPDATE:
            say(f"            without {name}: {reason}")
    if one.update and not found.fields:
        why = "no field reads back" if proof.dropped else "it has no text field that is safe to change"
        say(f"            without {one.update}: {why}, so edits will not be checked")


def _show_pace(measured: Measured, pace: Pace, say: Say) -> None:
    if measured.overlap_failure:
        say(f"warning: a request failed when {WRITERS} clients wrote at once: {measured.overlap_failure}")
    start = f", and the start {measured.start_s:.1f} s" if measured.start_s else ""
    length = f"for {pace.run_time_s} s" if pace.run_time_s else f"and a kill after {pace.fault_at_s} s"
    load = f"{plural(pace.users, 'user')} {length}"
    say(f"a request took {measured.request_s * 1000:.0f} ms{start}; the plan has {load}")


def _clean_up(session: OwnSession, say: Say) -> None:
    for path in session.clean_up():
        say(f"warning: {path} could not be deleted; remove it yourself")
    for path in session.shared:
        say(f"warning: several creates led to {path}; if it existed before, they have overwritten it")
    for create, count in Counter(session.unidentified).items():
        say(f"warning: {create} may have left {plural(count, 'object')} whose id is unknown")

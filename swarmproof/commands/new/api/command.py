"""Runs the stages of `swarmproof new api`."""

import itertools
import re
import statistics
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

import typer

from swarmproof.commands.new.api import output
from swarmproof.commands.new.api.application import Application
from swarmproof.commands.new.api.candidates import Candidate, find_candidates, other_writes
from swarmproof.commands.new.api.description import Description
from swarmproof.commands.new.api.discovery import Discovery
from swarmproof.commands.new.api.originals import Originals, Replacing
from swarmproof.commands.new.api.overlap import overlap_failure
from swarmproof.commands.new.api.pacing import Measured, pace_for
from swarmproof.commands.new.api.recipe import Refused
from swarmproof.commands.new.api.script import Locustfile, plan_text
from swarmproof.commands.new.api.session import Login, OwnSession, needs_login
from swarmproof.commands.new.api.skips import Skip
from swarmproof.commands.new.plan import USUAL_LOCUSTFILE, write_new
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.portable import system
from swarmproof.core.portable.text import shell_command
from swarmproof.judge.verdict import plural
from swarmproof.records.plain_text import printable
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.workloads.resources.api import Exchange
from swarmproof.workloads.resources.documents import texts_in

_PLAN: Final = "plan.toml"
#: The collections that are read to find the prefix, and whether the login works.
_MAX_PROBES: Final = 3
#: If no locustfile lists them. Large descriptions have thousands.
_MAX_SKIPPED_SHOWN: Final = 100
#: A shorter value of a header may be in the files by chance.
_MIN_UNMISTAKABLE_CHARS: Final = 8
_PARAMETER: Final = re.compile(r"([^=\s]+)=([!-~](?:[ -~]*[!-~])?)")


@dataclass(frozen=True)
class Options:
    """The arguments of the command."""

    source: str
    folder: Path
    host: str | None = None
    command: str | None = None
    headers: Sequence[str] = ()
    skip: Sequence[str] = ()
    include: Sequence[str] = ()
    parameters: Sequence[str] = ()
    is_allowed: bool = False


def _raise(message: str) -> NoReturn:
    raise NewFilesError(message) from None


def write_api(options: Options, fail: Callable[[str], NoReturn] = _raise) -> None:
    """Errors: NewFilesError, PlanError. Files are written then only if they have unproved resources to correct.

    `fail` gets the message of a NewFilesError before the leftovers are listed, so that they can end the output.
    """
    login, leftovers = Login(options.headers), list[str]()
    try:
        _Command(options, login, leftovers).run()
    except (NewFilesError, TargetError) as error:
        fail("\n".join(map(login.shown, str(error).split("\n"))))
    finally:
        for line in leftovers:
            typer.echo(login.shown(line))


class _Command:
    def __init__(self, options: Options, login: Login, leftovers: list[str]) -> None:
        _check_folder(options.folder)
        self._leftovers = leftovers
        self._options, self._login, self._parameters = options, login, _parameters(options.parameters)
        self._application = Application(options.source, options.host, options.command, options.folder)
        _check_for_secrets(
            options.command or "", login, "--command would put a value of --header into the plan; use {env.NAME}"
        )
        #: The skipped resources, and the writes that belong to no resource.
        self._skips: list[tuple[str, Skip]] = []
        self._others: list[tuple[str, Skip]] = []

    def run(self) -> None:
        application = self._application
        description = application.read_file()
        with application.running():
            description = description or application.download(self._login)
            candidates = self._find_candidates(description)
            tried = [candidate for candidate in candidates if not candidate.skipped]
            session = OwnSession(application.origin, self._login)
            _find_prefix(description, application, tried, session, has_login=bool(self._login.headers))
            self._get_consent(tried, session)
            originals = Originals(session, self._options.folder, self._login, self._say)
            discovery = Discovery(description, candidates, session, originals)
            measured = self._discover(discovery, tried, session, originals)
        self._write(discovery, session, measured, is_harmless=not originals.has_losses)

    def _say(self, *lines: str) -> None:
        _show_progress("")
        for line in lines:
            typer.echo(self._login.shown(line))

    def _find_candidates(self, description: Description) -> list[Candidate]:
        options = self._options
        candidates = find_candidates(description, options.skip, options.include, self._parameters, self._login.headers)
        self._skips, self._others = output.skips_of(candidates), other_writes(description, candidates)
        if not all(candidate.skipped for candidate in candidates):
            self._say(*output.skipped_lines(self._skips, self._others, output.FEW))
            return candidates
        if not candidates:
            self._say(*output.skipped_lines(self._others, [], output.FEW))
            raise NewFilesError(
                "the description has no resource: a path such as /notes/{id} with GET, "
                "and a POST or PUT that creates one"
            )
        self._say(*output.skipped_lines(self._skips, self._others, _MAX_SKIPPED_SHOWN))
        if output.remedies(self._skips[0][1]):
            self._show_variables()
        self._show_include(options.folder)
        step = "add one as shown" if output.remedies(self._skips[0][1]) else "declare yours with `Resource`"
        raise NewFilesError(f"every resource was skipped, for the reasons above; {step}")

    def _get_consent(self, tried: Sequence[Candidate], session: OwnSession) -> None:
        is_asking = not self._options.is_allowed
        self._say(*output.endpoint_lines(tried, session.origin + session.prefix, is_asking=is_asking))
        if is_asking:
            _ask(session.origin)
        session.may_write = True

    def _discover(
        self, discovery: Discovery, tried: Sequence[Candidate], session: OwnSession, originals: Originals
    ) -> Measured:
        with session.interrupts_between_objects():
            try:
                for number, candidate in enumerate(tried, 1):
                    _show_progress(f"trying {number} of {len(tried)}: {printable(candidate.collection)[:40]} ...")
                    if other := discovery.same_objects(candidate):
                        self._say(f"skipped   {candidate.item}: its objects are those of {other.item}")
                    elif not (found := discovery.examine(candidate)).failure:
                        self._say(*output.proved_lines(found, is_brief=len(tried) > output.FEW))
                failure = overlap_failure(discovery, session)
            finally:
                originals.restore()
                self._leftovers += _clean_up(session, has_data_folder="{data}" in (self._options.command or ""))
                self._leftovers += originals.close()
                _show_progress("")
        proved = discovery.proved
        refusals = [found.failure for found in discovery.results.values() if isinstance(found.failure, Refused)]
        if not proved and refusals and all(refusal.status in (401, 403) for refusal in refusals):
            first = refusals[0].exchange
            raise needs_login(f"{first.request} returned {first.reply}", has_login=bool(self._login.headers))
        request_s, requests = statistics.fmean(session.times_s or [0]), sum(found.proof.requests for found in proved)
        return Measured(len(proved), request_s, requests, self._application.start_s, failure)

    def _write(self, discovery: Discovery, session: OwnSession, measured: Measured, *, is_harmless: bool) -> None:
        folder, login, target = self._options.folder, self._login, self._application.target
        results, pace = list(discovery.results.values()), pace_for(measured, has_fault=bool(target))
        script, file = Locustfile(results, [*self._skips, *self._others], login), folder / USUAL_LOCUSTFILE
        text, lines = script.render(session.prefix, pace)
        _check_for_secrets(
            script.copied, login, "a path or a body contains a value of --header, which is never written"
        )
        _check_folder(folder)
        folder.mkdir(parents=True, exist_ok=True)
        write_new(file, text)
        write_new(folder / _PLAN, plan_text(session.origin, target, pace))

        self._say(*output.unproved_lines(results, file, lines))
        tried = sum(not candidate.only_parent for candidate in discovery.results)
        requests = plural(session.requests, "request")
        self._say(f"proved {measured.resources} of {plural(tried, 'resource')} with {requests}")
        folders = (folder / f"api{number}" for number in itertools.count(2))
        self._show_include(next(free for free in folders if not free.exists()))
        if measured.resources:
            self._say(*output.pace_lines(measured, pace))
            has_gaps = (
                self._skips or self._others or any(found.recipe.unchecked or found.recipe.unsent for found in results)
            )
            gaps = ", and the reasons for all that is left out" if has_gaps else ""
            self._say(f"{file}: mixed load, checks and races for {plural(measured.resources, 'resource')}{gaps}")
            what = "starts the application, kills it under load," if target else "runs that load"
            self._say(f"{folder / _PLAN}: {what} and checks the result")
        self._show_variables()
        plan = system.quote(str(folder / _PLAN))
        if not is_harmless:
            raise NewFilesError(
                "a create has replaced existing data, which could not be restored; see the lines `replaced`"
            )
        if not measured.resources and all(isinstance(found.failure, Replacing) for found in results):
            raise NewFilesError("no resource could be proved, because each create replaces an object")
        if not measured.resources:
            raise NewFilesError(
                f"no resource could be proved; correct and uncomment one in {file}, then: swarmproof try {plan}"
            )
        self._say(f"now: swarmproof try {plan}", f"then: swarmproof run {plan}")

    def _show_variables(self) -> None:
        for header in self._login.headers:
            typer.echo(f"set {self._login.variable(header)} to the value of the {header} header")

    def _show_include(self, folder: Path) -> None:
        """Print this command with the option that adds a skipped resource. It writes into that folder."""
        options, login = self._options, self._login
        given: dict[str, Sequence[str | None]] = {
            "--host": [options.host],
            "--command": [options.command],
            "--skip": options.skip,
        }
        given |= {"--include": options.include, "--parameter": options.parameters}
        given["--directory"] = [] if folder == Path() else [str(folder)]
        words = [word for flag, values in given.items() for value in values if value for word in (flag, value)]
        command = shell_command(map(login.shown, [options.source, *words, *["--yes"] * options.is_allowed]))
        headers = "".join(f' --header "{name}: ${login.variable(name)}"' for name in login.headers)
        for line in output.include_lines(self._skips, f"swarmproof new api {command}{headers}"):
            typer.echo(printable(line))  # redaction would take the name of a variable for the login


def _show_progress(text: str) -> None:
    """The next line of a terminal replaces it."""
    if sys.stdout.isatty():
        typer.echo(f"\r\x1b[K{text}", nl=False)


def _parameters(given: Sequence[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for text in given:
        if not (match := _PARAMETER.fullmatch(text)):
            raise NewFilesError("--parameter takes a name and a value in ASCII, such as tenant=default")
        if match[1] in found:
            raise NewFilesError(f"--parameter sets {match[1]} twice; give it once")
        found[match[1]] = match[2]
    return found


def _check_folder(folder: Path) -> None:
    if any(one.exists() and not one.is_dir() for one in (folder, *folder.parents)):
        raise NewFilesError(f"{folder} is not a folder; give another --directory")
    for path in (folder / USUAL_LOCUSTFILE, folder / _PLAN):
        if path.exists() or path.is_symlink():
            raise NewFilesError(f"{path} already exists and was not changed; give another --directory")


def _check_for_secrets(text: str, login: Login, message: str) -> None:
    if any(secret in text for secret in login.secrets if len(secret) >= _MIN_UNMISTAKABLE_CHARS):
        raise NewFilesError(message)


def _find_prefix(
    description: Description,
    application: Application,
    tried: Sequence[Candidate],
    session: OwnSession,
    *,
    has_login: bool,
) -> None:
    """Read some collections under each likely prefix, and give the session the first under which they exist."""
    base, declared = application.base_path, description.prefix
    likely = [base if base.endswith(declared) else base + declared, base or application.description_folder, base]
    lists = [one.listing.endpoint if one.listing else one.read.endpoint.at(one.create) for one in tried]
    probes = [endpoint.request({}) for endpoint in lists if not endpoint.names][:_MAX_PROBES]
    for prefix in dict.fromkeys(likely):
        session.prefix = prefix
        replies = list(map(session.read, probes))
        if replies and not any(reply.status for reply in replies) and "TooLarge" not in replies[0].text:
            raise NewFilesError(f"cannot reach {application.origin}; check the URL, and that the application runs")
        if replies and all(reply.status == 401 for reply in replies):
            raise needs_login(str(replies[0]), has_login=has_login)
        if any(map(_shows_endpoint, replies)):
            return
    session.prefix = likely[0]


def _shows_endpoint(reply: Exchange) -> bool:
    """A single-page application answers every path with HTML."""
    return reply.status in (0, 400, 401, 403, 405, 422) or (reply.ok and reply.document is not None)


def _ask(origin: str) -> None:
    if not (sys.stdin and sys.stdin.isatty()):
        raise NewFilesError(f"nothing was sent to these endpoints; add --yes to allow writes to {origin}")
    typer.echo(f"Write to {origin}? [y/N] ", nl=False)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise NewFilesError("nothing was written; --skip PATTERN leaves out some of the endpoints")


def _clean_up(session: OwnSession, *, has_data_folder: bool) -> Iterator[str]:
    prefix, leftovers = session.prefix, session.clean_up()
    bodies = defaultdict(list)
    for sent in session.unidentified:
        bodies[f"{sent.method} {prefix}{sent.path}"].append(sent.body)
    for write, group in bodies.items():
        search = f"; search for {' '.join(sorted(texts))}" if (texts := texts_in(group)) else ""
        yield f"warning: {write} may have left {plural(len(group), 'object')} whose id is unknown{search}"
    fate = " (what is stored in {data} is discarded now)" if has_data_folder else ""
    for paths, why in (
        (leftovers.undeleted, "could not be deleted"),
        (leftovers.kept, "had to stay for another leftover"),
    ):
        if paths:
            yield f"leftover  {plural(len(paths), 'object')} {why}: {' '.join(prefix + path for path in paths)}{fate}"

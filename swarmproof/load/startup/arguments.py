"""Sorts a command line into the options of `swarmproof run` and those that Locust gets.

It needs the parser of the locustfile, so it runs in the `inspect` job.
"""

import argparse
import difflib
import json
import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NoReturn

from swarmproof.load.locust_adapter.parsers import (
    actions_by_flag,
    secret_names,
    secret_spellings,
    setting_sources,
)
from swarmproof.load.options.own import PREFIX, is_own
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.startup.plan_options import (
    OF_OUR_USERS,
    UNRECOGNIZED,
    find_flag,
    fit,
    goes_to_swarmproof,
    key_of,
    pack,
    read_options,
    spelled,
    takes_one_value,
    why_unrecognized,
)

#: Options that mean the same to Locust and to `swarmproof run`.
SHARED: Final = frozenset(
    {
        *("-u", "--users", "-r", "--spawn-rate", "-t", "--run-time", "-H", "--host", "--only-summary"),
        *("--expect-workers", "--master-bind-host", "--master-bind-port"),
    }
)
#: Locust's options that the supervisor acts on, and their attributes.
TRANSLATED: Final = {
    "users": "num_users",
    **{
        name: key_of(name)
        for name in (
            *("locustfile", "spawn-rate", "run-time", "host", "headless", "headful", "autostart", "autoquit"),
            *("web-host", "web-port", "processes", "master", "master-bind-host", "master-bind-port"),
            *("expect-workers", "expect-workers-max-wait", "exit-code-on-error", "config-users"),
        )
    },
}
REFUSED: Final = {
    **dict.fromkeys(
        ("--worker", "--master-host", "--master-port"),
        "this command is the master; with --expect-workers N it prints the command that starts a worker",
    ),
    **dict.fromkeys(
        ("--list", "--show-task-ratio", "--show-task-ratio-json"), "it starts no load; use it with `locust` itself"
    ),
    "--help": "write it out in full, before any `--`",
    "--version": "it starts no load; use `swarmproof --version`",
    "--json": "the verdict goes to standard output; use --json-file NAME",
    "--run-dir": "each run gets a new directory; choose its parent with --out",
}
#: If a locustfile defines one of these, it gets it even without -f.
SCRIPT_FIRST: Final = frozenset(option.flag for option in OPTIONS.values() if option.run and option.run.is_script_first)
_NO_FAILURE: Final = "fail_ratio<=0"


@dataclass
class Question:
    """A command line of `swarmproof run` that is to be checked, without the name of its plan."""

    words: list[str]
    #: The options of `swarmproof run`, and how many values each takes.
    run_options: dict[str, int]
    #: As -f takes them; "" if the words or Locust's settings name them, which makes it Locust's command line.
    locustfiles: str = ""
    is_built_in: bool = False
    has_plan: bool = False
    plan_options: dict[str, Any] = field(default_factory=dict)
    #: False to learn only what the locustfile defines.
    checks_words: bool = True
    #: The options whose values the supervisor takes from Locust's settings, such as "host".
    settings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class LocustfileInfo:
    """What one or several locustfiles define once they are imported."""

    #: The names of the user classes.
    user_classes: Sequence[str] = ()
    #: The names of the `LoadTestShape` classes.
    shapes: Sequence[str] = ()
    #: The long command line options of Locust, swarmproof and the script, such as "--users".
    options: Sequence[str] = ()
    #: Whether `--rate` can count the requests of all user classes.
    follows_rate: bool = False
    #: The names of what the final reads will read, under "ledgers", "invariants" and "stores".
    final_reads: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: By user class, the host that it has of its own.
    hosts: Mapping[str, str] = field(default_factory=dict)
    #: The user's files that the import has used; see `used_files.UsedFiles`.
    modules: Mapping[str, str] = field(default_factory=dict)
    opened: Sequence[str] = ()
    feeds: Sequence[str] = ()
    #: The `DeclaredClass` of each user class, as JSON.
    declared: Sequence[Mapping[str, Any]] = ()
    #: The refusal of a `Load` that no user class has.
    unused_load: str = ""
    #: The fields of the script's `Selectable`.
    selectable: Mapping[str, Any] = field(default_factory=dict)
    #: The LOCUST_HOST that the import has set, as by loading a .env file. It replaces `hosts`.
    script_host: str = ""

    @property
    def has_shape(self) -> bool:
        """Whether a load shape controls the users, and can end the load without a run time."""
        return bool(self.shapes)


@dataclass
class SortedArguments:
    """A command line after it has been checked and sorted."""

    #: The arguments that `swarmproof run` itself acts on.
    for_run: list[str] = field(default_factory=list)
    #: Those of them that say what the load is, as the overrides of `run_plan`.
    overrides: dict[str, Any] = field(default_factory=dict)
    locustfiles: str = ""
    #: Fields of `Launch`.
    launch: dict[str, Any] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    #: The values of options with `is_secret=True`, and their flags.
    secrets: list[str] = field(default_factory=list)
    secret_flags: list[str] = field(default_factory=list)
    #: Whether `--rate` can count the requests of all user classes.
    follows_rate: bool = False
    #: The names of its load shapes.
    shapes: list[str] = field(default_factory=list)
    #: All that the locustfile defines.
    defines: LocustfileInfo = field(default_factory=LocustfileInfo)


class ArgumentMistake(Exception):
    """The command line is invalid. The message is one sentence for the user."""


def sort_arguments(
    question: Question, parser: Any, user_classes: Collection[str], *, ignores_run_time: bool = False
) -> SortedArguments:
    """Check and sort the command line. Raises ArgumentMistake, and whatever `parser.error` raises.

    `ignores_run_time`: whether the locustfile has a load shape that does not use Locust's run time.
    """
    return _Sorter(question, parser).sort(user_classes, ignores_run_time=ignores_run_time)


class _Splitter(argparse.ArgumentParser):
    """Finds where each option's values end, by argparse's rules, and converts nothing."""

    def __init__(self, counts: Mapping[str, Any]) -> None:
        super().__init__(add_help=False)
        uses: list[tuple[str, list[str]]] = []
        self.uses = uses

        class Note(argparse.Action):
            def __call__(self, _parser: Any, _namespace: Any, values: Any, _flag: str | None = None) -> None:
                uses.append((self.option_strings[0], [values] if isinstance(values, str) else values or []))

        for flag, count in counts.items():
            self.add_argument(flag, nargs=count, action=Note, dest="unused")

    def error(self, message: str) -> NoReturn:
        raise ArgumentMistake(message)


class _Sorter:
    def __init__(self, question: Question, parser: Any) -> None:
        self._question = question
        self._parser = parser
        self._actions = actions_by_flag(parser)
        self._answer = SortedArguments()
        self._for_run: list[tuple[str, list[str]]] = []
        self._options: list[str] = []  # NAME=VALUE
        self._passed: list[str] = []
        self._translated: list[str] = []
        self._positional: list[str] = []

    def sort(self, user_classes: Collection[str], *, ignores_run_time: bool) -> SortedArguments:
        words = self._question.words
        cut = words.index("--") if "--" in words else len(words)
        self._split(words[:cut], self._run_flags())
        self._split(words[cut + 1 :], {flag: flag for flag in SHARED if flag in self._question.run_options})
        options = self._read_options()
        self._parser.set_defaults(**dict.fromkeys(TRANSLATED.values()))
        arguments = [*self._positional, *pack(options), *self._passed, *self._translated]
        parsed = self._parser.parse_args(fit(arguments, self._parser))
        _check(parsed, user_classes)
        answer = self._answer
        sources = setting_sources(self._parser)
        taken = {name: sources[name] for name in self._question.settings if name in sources}
        taken.pop("locustfile", None)  # the run's first line names it
        if not parsed.host:  # an empty variable, as in a CI job, leaves the classes their hosts
            taken.pop("host", None)
        if ignores_run_time and "run-time" in taken:  # as the plan's run time, it would end the shape
            del taken["run-time"]
            parsed.run_time = None
        _check_load(parsed, taken)
        answer.launch["from_settings"] = taken
        answer.for_run = self._translate(parsed)  # first: what was typed takes precedence over Locust's defaults
        answer.for_run += [word for flag, values in self._for_run for word in (flag, *values)]
        answer.for_run += [word for text in self._options for word in ("-o", text)]
        answer.launch |= {"classes": self._positional, "passed": self._passed, "stop_timeout_s": parsed.stop_timeout}
        secret = secret_names(self._parser)
        answer.secrets = [str(value) for name in secret if (value := getattr(parsed, name, None))]
        answer.secret_flags = secret_spellings(self._parser, words)
        return answer

    def _is_contested(self, flag: str) -> bool:
        """Whether both the locustfile and `swarmproof run` define it."""
        is_scripts = flag in self._actions and flag not in SHARED and not is_own(self._actions[flag])
        return is_scripts and flag in self._question.run_options

    def _run_flags(self) -> dict[str, str]:
        """The spellings that mean an option of `swarmproof run`, and that option."""
        question = self._question
        pairs = zip(question.words, question.words[1:], strict=False)
        with_o = {key_of(text.partition("=")[0]) for flag, text in pairs if flag in ("-o", "--option")}
        flags = {PREFIX + flag[2:]: flag for flag in question.run_options if flag.startswith("--")}
        for flag in question.run_options:
            script_first = not question.locustfiles or (flag in SCRIPT_FIRST and not question.has_plan)
            if not (self._is_contested(flag) and script_first) or key_of(flag) in with_o:
                flags[flag] = flag
        return flags

    def _split(self, words: Sequence[str], run_flags: Mapping[str, str]) -> None:
        counts = {flag: action.nargs for flag, action in self._actions.items()}
        counts |= {flag: None if self._question.run_options[name] else 0 for flag, name in run_flags.items()}
        splitter = _Splitter(counts)
        for word in splitter.parse_known_args(words)[1]:
            if word.startswith("-"):
                raise ArgumentMistake(self._unknown(word.partition("=")[0]))
            self._positional.append(word)
        for flag, values in splitter.uses:
            # A limit that went to the script instead would let a slow run pass.
            is_limit = flag == "--threshold" and len(values) == 1 and bool({"<", ">"} & set(values[0]))
            name = flag if is_limit and f"{PREFIX}threshold" in run_flags else run_flags.get(flag)
            if self._is_contested(flag):
                self._warn_of_both(flag, is_ours=name is not None)
            if name in ("-o", "--option"):
                self._options += values
            elif name:
                self._for_run.append((name, values))
            else:
                self._take(flag, values)

    def _warn_of_both(self, flag: str, *, is_ours: bool) -> None:
        ours = PREFIX + flag[2:] if flag.startswith("--") else "its long name"
        self._answer.warnings.append(
            goes_to_swarmproof(flag)
            if is_ours
            else f"{flag} goes to the locustfile; for swarmproof's option of that name, write {ours}"
        )

    def _take(self, flag: str, values: list[str]) -> None:
        action = self._actions[flag]
        name = max(action.option_strings, key=len)
        if name in REFUSED and (name != "--run-dir" or is_own(action)):
            raise ArgumentMistake(f"{flag} does not work with `swarmproof run`: {REFUSED[name]}")
        if name == "--locustfile" and self._question.locustfiles:
            raise ArgumentMistake(f"{flag} names a second load; give either a plan or {flag} a.py,b.py")
        if name == "--config" and self._question.is_built_in:
            raise ArgumentMistake("--config does not work with a built-in scenario: its plan has all its settings")
        if name[2:] in TRANSLATED:
            self._translated += spelled(flag, values)
        elif is_own(action) or name == "--web-base-path":  # the supervisor reads these in the plan
            self._options.append(f"{name[2:]}={values[0] if values else 'true'}")
        else:
            self._passed += spelled(flag, values)

    def _read_options(self) -> dict[str, Any]:
        """The plan's options, with those of -o. A repeated option that takes one value keeps only the last."""
        try:
            given = read_options(self._options)
        except ValueError as error:
            raise ArgumentMistake(str(error)) from error
        for name, value in given.items():
            flag = find_flag(self._parser, name)
            if flag is None and value is False and name != "engine":  # the parser would never see it
                raise ArgumentMistake(self._unknown(f"--{name}"))
            if flag is not None and takes_one_value(self._actions[flag]):
                for text in [text for text in self._options if key_of(text.partition("=")[0]) == name][:-1]:
                    self._options.remove(text)
        return self._question.plan_options | read_options(self._options)

    def _unknown(self, flag: str) -> str:
        if flag[2:] in OF_OUR_USERS and not self._question.is_built_in:
            return str(why_unrecognized(UNRECOGNIZED + flag))
        close = difflib.get_close_matches(flag, [*self._actions, *self._question.run_options], n=1, cutoff=0.75)
        hint = f"; did you mean {close[0]}?" if close else ""
        return f"{flag} is not an option of swarmproof, Locust or this locustfile{hint}"

    def _translate(self, parsed: Any) -> list[str]:
        """The options of `swarmproof run` that Locust's stand for."""
        default = None if self._question.locustfiles else 1  # Locust's
        load = {
            "users": default if parsed.num_users is None else parsed.num_users,
            "spawn_rate": parsed.spawn_rate or default,
            "run_time": f"{parsed.run_time}s" if parsed.run_time else None,
            "host": parsed.host or None,
        }
        overrides = self._answer.overrides = {name: value for name, value in load.items() if value is not None}
        values = {f"--{name.replace('_', '-')}": value for name, value in overrides.items()} | self._workers(parsed)
        if default and parsed.num_users is None and not {"-u", "--users"} & dict(self._for_run).keys():
            self._answer.launch["has_default_users"] = True
        if parsed.exit_code_on_error:
            values["--threshold"], overrides["thresholds"] = _NO_FAILURE, [_NO_FAILURE]
            self._answer.warnings.append("--exit-code-on-error: a failed request misses a threshold, with exit code 4")
        elif parsed.exit_code_on_error == 0:
            self._answer.launch["has_default_limit"] = False
        if parsed.config_users:
            self._passed += ["--config-users", *map(json.dumps, parsed.config_users)]
        if parsed.only_summary:
            overrides["only_summary"] = True
        words = [f"{flag}={value}" for flag, value in values.items() if value is not None]
        return [*words, *self._web(parsed), *(["--only-summary"] if parsed.only_summary else [])]

    def _workers(self, parsed: Any) -> dict[str, Any]:
        values = {}
        if parsed.processes is not None:
            if "--workers" in dict(self._for_run) and "--processes" in {w.partition("=")[0] for w in self._translated}:
                raise ArgumentMistake("--processes and --workers mean the same; give one of them")
            values["--workers"] = (os.cpu_count() or 1) if parsed.processes == -1 else parsed.processes
        if parsed.master:
            values["--expect-workers"] = parsed.expect_workers or 1
            values["--master-bind-host"] = parsed.master_bind_host
            values["--master-bind-port"] = parsed.master_bind_port
        elif parsed.processes:  # Locust then waits for those only
            self._for_run = [use for use in self._for_run if use[0] != "--expect-workers"]
        if parsed.expect_workers_max_wait:
            self._passed += ["--expect-workers-max-wait", str(parsed.expect_workers_max_wait)]
        return values

    def _web(self, parsed: Any) -> list[str]:
        asked = "--web" in dict(self._for_run)
        if asked and "--headless" in self._translated:
            raise ArgumentMistake("--headless and --web contradict each other; give one of them")
        is_implied = parsed.autostart or parsed.class_picker or {"--web-host", "--web-port", "-P"} & {*self._translated}
        if not (asked or parsed.headful or (is_implied and not parsed.headless)):
            return []
        self._answer.launch |= {name: value for name in ("web_host", "web_port") if (value := getattr(parsed, name))}
        if parsed.autostart:
            self._passed += ["--autostart", f"--autoquit={-1 if parsed.autoquit is None else parsed.autoquit}"]
        return ["--web"]


def _check(parsed: Any, user_classes: Collection[str]) -> None:
    """Refuse the option values that Locust itself would reject only after parsing, or when it writes its files."""
    configured = [config["user_class_name"] for group in parsed.config_users or () for config in group]
    for name in (*parsed.user_classes, *configured):
        if name.endswith(".py"):
            raise ArgumentMistake(f"{name} is not a user class; separate locustfiles with commas, as in a.py,b.py")
        if name not in user_classes:
            raise ArgumentMistake(f"there is no user class {name}; there are: {', '.join(user_classes) or 'none'}")
    if parsed.stats_history_enabled and parsed.csv_prefix is None:
        raise ArgumentMistake("--csv-full-history needs --csv")
    if parsed.autoquit not in (None, -1) and not parsed.autostart:
        raise ArgumentMistake("--autoquit needs --autostart")
    if (parsed.processes or 0) < -1:
        raise ArgumentMistake("--processes takes a number of workers, or -1 for one per core")
    for flag, path in (("--html", parsed.html_file), ("--csv", parsed.csv_prefix), ("--json-file", parsed.json_file)):
        if path and (not _can_create(path) or (flag == "--html" and os.path.isdir(path))):
            raise ArgumentMistake(f"{flag} {path} cannot be written; choose another path")


def _check_load(parsed: Any, sources: Mapping[str, str]) -> None:
    """Refuse the settings that Locust's parser accepts, and with which there would be no load."""
    for name in ("users", "spawn-rate"):
        if name in sources and getattr(parsed, TRANSLATED[name]) <= 0:
            raise ArgumentMistake(f"{name} in {sources[name]} must be more than 0")


def _can_create(path: str) -> bool:
    folder = os.path.dirname(os.path.abspath(path))
    while not os.path.exists(folder):  # Locust creates missing folders
        folder = os.path.dirname(folder)
    return os.path.isdir(folder) and (os.access(folder, os.W_OK) or os.access(path, os.W_OK))

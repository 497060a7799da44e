"""Abnormal things that a run observed.

`swarmproof.judge.kinds.table` decides what each kind means for the verdict.

Whoever notices one reports it in one of three ways:

    a process with users        recorder.evidence.observe(kind, subject, text)    counted by the second
    the supervisor or master    append_observation(run, Observation(...))         observations.jsonl
    a check                     Assessment(..., observations=(...))               derived from other records
"""

import json
import re
import threading
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from typing import Final

from swarmproof.core.message import Message
from swarmproof.core.portable.text import shell_command
from swarmproof.core.redaction import redact
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import append_text
from swarmproof.records.storage.formats import OBSERVATIONS_FORMAT

DAMAGED_RECORDS: Final = "damaged records"

_TOLERANCE: Final = re.compile(r"\s*([^{}]*?)\s*(?:\{(.+)\})?\s*", re.DOTALL)

_writing = threading.Lock()


@dataclass(frozen=True, slots=True)
class Observation:
    """One abnormal event or period, or `count` like ones."""

    #: A key of `judge.kinds.table.KINDS`. Any other kind makes the run UNKNOWN.
    kind: str
    #: What it concerns, as a tolerance names it: a request name, a service, a ledger or a file.
    subject: str
    #: A clause that names the subject, without the time or the count: "worker was restarted".
    text: str
    #: Its period on the monotonic clock. Without one, no fault can explain it.
    from_ns: int | None = None
    to_ns: int | None = None
    count: int = 1
    #: The name of the pod that it concerns, if any. A subject keeps its name when its pod is replaced.
    pod: str = ""
    #: What to do about it, if there is better advice than that of its kind.
    next_step: str = ""
    #: A longer form of `text`, for the list of observations and the reason of a check.
    details: str = ""

    @classmethod
    def from_message(
        cls, kind: str, subject: str, message: Message, from_ns: int | None = None, to_ns: int | None = None
    ) -> Observation:
        return cls(kind, subject, message.sentence, from_ns, to_ns, next_step=message.next_step, details=message.text)

    @property
    def full_text(self) -> str:
        return self.details or self.text


def split_tolerance(text: str) -> tuple[str, str | None]:
    """Return the parts of `NAME` or `NAME{SUBJECT}`. The name is empty if the text has neither form."""
    match = _TOLERANCE.fullmatch(text)
    return (match[1], match[2]) if match else ("", None)


def tolerate_options(name: str, subjects: Iterable[str]) -> str:
    """Return the options that tolerate all these subjects, quoted for a shell."""
    return shell_command(word for subject in subjects for word in ("--tolerate", f"{name}{{{subject}}}"))


def append_observation(run: RunDirectory, observation: Observation) -> None:
    """Add a line to observations.jsonl. Any thread may call it."""
    values = asdict(observation) | {"subject": redact(observation.subject), "text": redact(observation.full_text)}
    del values["details"]
    if pod := values.pop("pod"):
        values["pod"] = redact(pod)
    if next_step := values.pop("next_step"):
        values["next_step"] = redact(next_step)
    with _writing:
        append_text(run.file(OBSERVATIONS_FORMAT.files), json.dumps(OBSERVATIONS_FORMAT.stamp(values)) + "\n")


def read_observations(run: RunDirectory) -> list[Observation]:
    """Read observations.jsonl. A line that cannot be read becomes an observation itself. Errors: OSError."""
    try:
        lines = run.file(OBSERVATIONS_FORMAT.files).read_bytes().splitlines()
    except FileNotFoundError:
        return []
    name = OBSERVATIONS_FORMAT.files
    return [_parse(line) or Observation(DAMAGED_RECORDS, name, f"a line of {name} is damaged") for line in lines]


def _parse(line: bytes) -> Observation | None:
    try:
        values = json.loads(line)
        kind, subject, text = (values[name] for name in ("kind", "subject", "text"))
        from_ns, to_ns, count = (values[name] for name in ("from_ns", "to_ns", "count"))
        pod, next_step = values.get("pod", ""), values.get("next_step", "")
    except ValueError, TypeError, KeyError, RecursionError:
        return None
    has_texts = all(isinstance(one, str) for one in (kind, subject, text, pod, next_step))
    has_times = all(one is None or (type(one) is int and abs(one) < 2**63) for one in (from_ns, to_ns))
    if not (has_texts and has_times and type(count) is int):
        return None
    text, next_step = redact(text), redact(next_step)
    sentence = Message.from_record(text, next_step).sentence
    details = "" if sentence == text else text
    return Observation(kind, redact(subject), sentence, from_ns, to_ns, count, pod, next_step, details)

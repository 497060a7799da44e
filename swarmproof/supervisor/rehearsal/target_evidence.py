"""What the targets can tell about failures that the replies do not explain: their output, log files and traffic."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from swarmproof.core.redaction.logs import quote_output
from swarmproof.core.stack_traces import SEARCHED_LINES, ending
from swarmproof.judge.traffic.addresses import Addresses
from swarmproof.records.examples.exchange import is_binary
from swarmproof.records.examples.steps import Request, Step
from swarmproof.records.run.traffic import Traffic, address_of
from swarmproof.targets.base import Member, Target
from swarmproof.targets.runtime.process import last_lines

_LOG_LINES: Final = 12
#: So many log files of one member are shown.
_MAX_FILES: Final = 3
#: A data folder may be huge, so the search for log files ends after so many entries.
_MAX_ENTRIES: Final = 10_000


def describe_targets(targets: Sequence[Target], failed: Sequence[Step], traffic: Traffic | None) -> Iterator[str]:
    """Yield the evidence, beginning with that of the targets to which the failed requests went."""
    unexplained = [(step, request) for step in failed for request in step.requests if _is_unexplained(request)]
    lacks_write = any(step.lacks_sent_write for step in failed)
    if not (unexplained or lacks_write):
        return
    addresses = {address for step, request in unexplained for address in _addresses_in(request.origin or step.host)}
    listeners = set(map(Addresses(traffic).member_at, addresses)) if traffic else set()
    addressed: list[Member] = []
    others: list[Member] = []
    for target in targets:
        is_addressed = not addresses.isdisjoint(_addresses_in(target.address))
        for member in target.members:
            (addressed if is_addressed or member.name in listeners else others).append(member)
    if addressed and not (lacks_write or any(request.was_sent for _, request in unexplained)):
        others = []  # a request that was never sent cannot have failed in a dependency
    idle = _idle_members(traffic) if traffic else set()
    for member in (*addressed, *others):
        if member.name in idle and member in others:
            yield f"no request to {member.name} was seen, from the users or from another target"
        if not member.is_external:
            yield from _logs_of(member)


def _is_unexplained(request: Request) -> bool:
    exchange = request.exchange
    if request.is_http and exchange.status:
        return exchange.status >= ("500" if exchange.reply else "400")
    return bool(exchange.error) and not (exchange.status or request.lacks_tls)


def _addresses_in(hosts: str) -> Iterator[str]:
    for host in hosts.split(","):
        with suppress(ValueError):
            url = urlsplit(host if "//" in host else f"//{host}")
            if url.hostname and url.port:
                yield address_of(url.hostname, url.port)


def _idle_members(traffic: Traffic) -> set[str]:
    """Return the members that were sent nothing, among those whose traffic is visible."""
    if traffic.unobserved or traffic.overflow_ns:
        return set()
    addresses = Addresses(traffic)
    reached = {addresses.member_at(flow.address) for flow in traffic.flows if flow.sent}
    return {member.name for member in traffic.members if member.addresses and not member.hidden} - reached


def _logs_of(member: Member) -> Iterator[str]:
    printed = ending(member.process.last_lines(SEARCHED_LINES), _LOG_LINES)
    yield _quoted(f"the log of {member.name}", printed) or f"{member.name} printed nothing"
    if data := member.data:
        tails = (
            (file.relative_to(data), ending(last_lines(file, 0, SEARCHED_LINES), _LOG_LINES))
            for file in _log_files(data)
        )
        texts = (
            _quoted(f"{{data}}/{path} of {member.name}", lines)
            for path, lines in tails
            if lines != printed and not is_binary("\n".join(lines))  # stores also call their journals *.log
        )
        yield from islice(filter(None, texts), _MAX_FILES)


def _log_files(data: Path) -> list[Path]:
    """Return the latest first."""
    with suppress(OSError):
        named = (path for path in islice(data.rglob("*"), _MAX_ENTRIES) if path.suffix == ".log")
        files = [path for path in named if path.is_file() and not path.is_symlink()]
        return sorted(files, key=lambda file: -file.stat().st_mtime_ns)
    return []


def _quoted(title: str, lines: Sequence[str]) -> str:
    text = quote_output("\n".join(lines)).strip()
    return text and "\n    ".join([f"{title} ends with:", *text.split("\n")])

"""Resource usage and log excerpts of the services, as the report and the live page show them."""

from collections.abc import Mapping
from typing import Any, Final

from swarmproof.core.redaction.logs import redact_lines
from swarmproof.core.yielding import interruptible
from swarmproof.records.run.fault_logs import FAULT_LOGS, LogLine, read_excerpts
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.resources import MAX_POINTS, ServiceUsage
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, rate
from swarmproof.report.templating import render

#: Once a report holds this much log text, further faults only name their file.
MAX_LOG_CHARS: Final = 3_000_000


def service_series(services: Mapping[str, ServiceUsage]) -> list[dict[str, Any]]:
    """Per service: `t` and `restarts` in seconds, `cpu` in percent, `memory` in MiB, and the `cells` of its row."""
    return [
        {
            "name": name,
            "t": [round(point.at_s, 1) for point in usage.points],
            "cpu": [round(point.cpu_percent, 1) for point in usage.points],
            "memory": [round(point.memory_bytes / 2**20, 1) for point in usage.points],
            "restarts": [round(at_s, 2) for at_s in usage.restarts_s[:MAX_POINTS]],
            "cells": _cells(name, usage),
        }
        for name, usage in interruptible(services.items())
    ]


def _cells(name: str, usage: ServiceUsage) -> list[str]:
    least = "at least " if usage.cpu_is_partial else ""
    cpu = [f"{least}{percent:.1f}%" for percent in (usage.mean_cpu_percent, usage.peak_cpu_percent)]
    figures = [*cpu, f"{rate(usage.peak_memory_mib)} MiB", count(usage.peak_processes) if usage.peak_processes else "–"]
    return [name, *(figure if usage.points else "–" for figure in figures), count(len(usage.restarts_s))]


def fault_logs(run: RunDirectory, fault: FaultRecord, start_ns: int) -> list[dict[str, Any]]:
    """Per service, the fault's targets first: `parts` are pairs of a title and text. Errors: ValueError."""
    logs = []
    targets = fault.members
    for one in sorted(read_excerpts(run, fault.id), key=lambda one: (one.service not in targets, not one.during)):
        parts = {"Before the fault": one.before, "During the fault": one.during, "After the fault": one.after}
        logs.append(
            {
                "service": one.service,
                "path": one.path,
                "is_silent": not (one.during or one.after),
                "parts": [[title, _text(lines, start_ns)] for title, lines in interruptible(parts.items()) if lines],
            }
        )
    return logs


def _text(lines: list[LogLine], start_ns: int) -> str:
    texts = redact_lines("\n".join(line.text for line in lines)).split("\n")  # earlier releases hid less
    return log_text([LogLine(line.at_ns, text) for line, text in zip(lines, texts, strict=False)], start_ns)


def log_text(lines: list[LogLine], start_ns: int) -> str:
    """Return redacted lines as one text, each with its time in the run."""
    return "\n".join(
        f"{'…':>8}  {text}" if at_ns is None else f"{(at_ns - start_ns) / 1e9:6.1f} s  {text}" for at_ns, text in lines
    )


def services_section(contents: Contents) -> str:
    """Empty for a run without sampled services."""
    if not contents.services:
        return ""
    faults, room = [], MAX_LOG_CHARS
    for fault in contents.faults:
        logs, note = [], f"Omitted to limit the size of the report: see {FAULT_LOGS}/ in the run directory."
        if room > 0:
            try:
                logs, note = fault_logs(contents.run, fault, contents.start_ns or 0), "No log lines were stored."
            except ValueError as error:
                note = str(error)
        room -= len(str(logs))
        faults.append((f"{fault.kind} {fault.victims} at {contents.fault_at_s(fault):.1f} s", logs, note))
    rows = [_cells(contents.info.node_label(name), usage) for name, usage in contents.services.items()]
    return render("services.html", rows=rows, faults=faults)

"""Selects a run's examples from those of its processes, and appends them to its file."""

import contextlib
import json
from dataclasses import replace
from typing import Any

from swarmproof.records.clock import Reading, read_clock, shift_ns
from swarmproof.records.examples.selection import Selection
from swarmproof.records.examples.stored import EXAMPLES_JSONL, PRIVATE_EXAMPLES, Example
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory


class ExampleWriter:
    def __init__(self, run: RunDirectory) -> None:
        is_private = read_run_info(run).stored_plan.private_logs
        self._path = run.file(PRIVATE_EXAMPLES if is_private else EXAMPLES_JSONL)
        self._selection = Selection()

    def add(self, records: list[dict[str, Any]], clock: Reading) -> None:
        """`records` are results of `Example.to_json`, and `clock` is that of their process."""
        for record in records:
            # An error must not cost the latencies of the same report.
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
                if self._selection.admits(record["operation"], record["status"], record["error"], record["reply"]):
                    example = Example.from_json(record)
                    example = replace(example, at_ns=example.at_ns + shift_ns(clock, read_clock()))
                    with self._path.open("ab") as file:
                        file.write(json.dumps(example.to_json(), ensure_ascii=False).encode() + b"\n")

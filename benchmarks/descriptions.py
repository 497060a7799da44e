"""CPU time to read an OpenAPI description and find its resources: `python -m benchmarks.descriptions [FILE ...]`.

Without files it generates descriptions of 20 MB, in JSON and in YAML. Exit code 1 if one exceeds the budget.
"""

import argparse
import contextlib
import json
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from swarmproof.commands.new.api.bodies import BodyBuilder
from swarmproof.commands.new.api.candidates import find_candidates, other_writes
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.documents.parsing import parse, text_of_file
from swarmproof.commands.new.api.fields import editable_fields

BUDGET_CPU_S = 2.0
SIZE_BYTES = 20_000_000


def resource(number: int) -> dict[str, Any]:
    """Return the paths of one resource. As in public descriptions, much of their size is prose."""
    prose = "A sentence that explains this member to the people who read the documentation of the API. " * 2
    properties = {f"field{n}": {"type": "string", "description": prose} for n in range(8)}

    def operation() -> dict[str, Any]:
        schema = {"type": "object", "required": ["field0"], "properties": properties}
        return {"description": prose, "requestBody": {"content": {"application/json": {"schema": schema}}}}

    item = {"get": {"description": prose}, "patch": operation(), "delete": {"description": prose}}
    return dict(json.loads(json.dumps({f"/things{number}": {"post": operation()}, f"/things{number}/{{id}}": item})))


def generated() -> Iterator[tuple[str, str]]:
    as_yaml = partial(yaml.dump, Dumper=yaml.CSafeDumper, sort_keys=False)
    for name, dump in (("generated.json", json.dumps), ("generated.yaml", as_yaml)):
        count = SIZE_BYTES // len(dump({"paths": resource(0)}))
        paths = {path: one for number in range(count) for path, one in resource(number).items()}
        yield name, dump({"openapi": "3.0.3", "paths": paths})


def read(name: str, text: str) -> tuple[int, int]:
    """Do what `swarmproof new api` does without the application. Returns the numbers of candidates and of bodies."""
    description = Description(parse(text, name))
    candidates, bodies = find_candidates(description), 0
    for one in candidates:
        if not one.skipped:
            with contextlib.suppress(Unusable):
                bodies += bool(BodyBuilder(description, one.creates[0].schema, lambda _: None).template())
            for update in one.updates[:1]:
                editable_fields(description, one, update)
    other_writes(description, candidates)
    return len(candidates), bodies


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, metavar="FILE")
    files = parser.parse_args().files
    print("| description | MB | candidates | with a body | CPU s |\n|---|---|---|---|---|")
    slowest_s = 0.0
    for name, text in ((path.name, text_of_file(path)) for path in files) if files else generated():
        began_s = time.process_time()
        candidates, bodies = read(name, text)
        cpu_s = time.process_time() - began_s
        slowest_s = max(slowest_s, cpu_s)
        print(f"| {name} | {len(text) / 1e6:.1f} | {candidates} | {bodies} | {cpu_s:.2f} |", flush=True)
    return int(slowest_s > BUDGET_CPU_S)


if __name__ == "__main__":
    sys.exit(main())

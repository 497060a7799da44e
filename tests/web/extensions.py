"""The web UI's extension for a synthetic run."""

from types import SimpleNamespace
from typing import Any

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory

SECOND = 1_000_000_000


def extension_of(run: RunDirectory | None, state: str, *, start_ns: int = 0, store: LatencyStore | None = None) -> Any:
    """What `LiveRun` looks at, without a Locust."""
    runner = SimpleNamespace(state=state, user_count=3, errors={})
    options = SimpleNamespace(run_dir=str(run.path) if run else "")
    return SimpleNamespace(
        environment=SimpleNamespace(parsed_options=options, runner=runner),
        run=run,
        store=store or LatencyStore(),
        start_ns=start_ns,
        end_ns=0,
        problem="",
        is_master=False,
        is_stopping=False,
        lost_workers=set(),
        test_ns=0,
        reset_ns=0,
    )

"""A plan that kills restarting_server.py once, and ends by itself."""

import sys
from pathlib import Path

from tests.support.truth.harness import table


def write_plan(folder: Path, script: str, after_restart: str, **load: object) -> None:
    server = [sys.executable, str(Path(__file__).with_name("restarting_server.py")), "{port}", after_restart]
    (folder / "locustfile.py").write_text(script)
    (folder / "plan.toml").write_text(
        table("[[target]]", kind="command", name="app", command=server, cwd=str(folder))
        + table("[load]", locustfile="locustfile.py", **load)
        + table("[[fault]]", kind="kill", target="app", after_operations=80, restart_after="100ms")
    )

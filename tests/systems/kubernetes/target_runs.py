"""Writes and runs plans with a target of kind kubernetes, and reads their records."""

import json
from pathlib import Path

from tests.support.programs import swarmproof
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.target_manifests import listed

BROWSING = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.2)

    @task
    def look(self):
        self.client.get("/", headers={"Connection": "close"}, timeout=5)
"""


def write_plan(
    folder: Path,
    *objects: dict,
    target: str = "",
    host: str | None = "http://{web:80}",
    seconds: int = 4,
    more: str = "",
    script: str = BROWSING,
) -> Path:
    """`objects` become its manifests. `target` and `more` are lines of TOML."""
    folder.mkdir(exist_ok=True)
    if objects:
        (folder / "app.json").write_text(json.dumps(listed(*objects)))
        target += '\nmanifests = ["app.json"]'
    (folder / "locustfile.py").write_text(script)
    load = f'locustfile = "locustfile.py"\nusers = 2\nrun_time = "{seconds}s"\n' + (f'host = "{host}"' if host else "")
    text = f'[[target]]\nkind = "kubernetes"\ncontext = "{CONTEXT}"\n{target}\n[load]\n{load}\n{more}\n'
    (folder / "plan.toml").write_text(text)
    return folder / "plan.toml"


def run(folder: Path, *arguments: str, command: str = "run", plan: tuple[str, ...] = ("plan.toml",)):
    done = swarmproof(command, *plan, *arguments, directory=folder, timeout_s=200)
    print(done.stdout, done.stderr)
    return done


def checks_of(folder: Path) -> dict[str, dict]:
    verdict = json.loads((folder / "runs/latest/verdict.json").read_text())
    return {check["name"]: check for check in verdict["checks"]}


def lines_of(folder: Path, file: str) -> list[dict]:
    """The records of a JSON Lines file of the latest run."""
    path = folder / "runs/latest" / file
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


def faults_of(folder: Path) -> list[dict]:
    """The final record of each fault, by its number."""
    return [one for _, one in sorted({one["id"]: one for one in lines_of(folder, "faults.jsonl")}.items())]

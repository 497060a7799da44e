"""The build command that `swarmproof new workers` prints, on a substitute for the base image."""

import json
import re
import shlex
from pathlib import Path

import pytest

from swarmproof.supervisor.launcher.pods.agent import installation
from tests.commands.new.installation import DESCRIBE
from tests.support.programs import swarmproof
from tests.systems.compose import stand_ins
from tests.systems.compose.engine import docker

pytestmark = [pytest.mark.containers, pytest.mark.timeout(600)]


def test_the_image_matches_this_installation_and_has_the_locustfiles_packages(tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text("import pymongo")
    printed = swarmproof("new", "workers", directory=tmp_path).stdout.replace("REGISTRY", "local")
    stand_ins.python_as(re.search(r"^FROM (\S+)", (tmp_path / "workers/Dockerfile").read_text(), re.M)[1])
    build = shlex.split(re.search("docker (build .*)", printed)[1])
    docker(*build, cwd=tmp_path)
    image = build[build.index("-t") + 1]
    try:
        output = docker("run", "--rm", "--read-only", image, "python3", "-c", f"import locust, pymongo; {DESCRIBE}")
    finally:
        docker("rmi", image)
    assert json.loads(output)[1] == installation()

"""What a locustfile defines is learned by importing it, at most once."""

from pathlib import Path

import pytest

from swarmproof.commands.run_arguments import read_arguments
from swarmproof.supervisor.launcher.inspection import inspect_locustfile

SCRIPT = """
import os
from pathlib import Path
from locust import User, events, task
from swarmproof import Ledger
orders = Ledger("orders", read=lambda client: [])
if os.environ.get("STAGED"):
    from stages import Stages
with Path(__file__).with_name("imports").open("a") as file:
    file.write("x")

@events.init_command_line_parser.add_listener
def _(parser):
    parser.add_argument("--colour", required=True)

class Buyer(User):
    @task
    def buy(self): ...
"""
STAGES = """
from locust import LoadTestShape
class Stages(LoadTestShape):
    def tick(self): ...
"""


def _script(folder: Path) -> Path:
    (folder / "stages.py").write_text(STAGES)
    (folder / "script.py").write_text(SCRIPT)
    return folder / "script.py"


@pytest.mark.extended
def test_an_imported_shape_is_found_and_a_required_option_is_no_obstacle(tmp_path: Path) -> None:
    script = _script(tmp_path)
    info = inspect_locustfile([script], {"STAGED": "1"})
    assert (list(info.shapes), list(info.user_classes), "--colour" in info.options) == (["Stages"], ["Buyer"], True)
    assert info.final_reads == {"ledgers": ["orders"]}
    assert inspect_locustfile([script], {"STAGED": "1"}) == info
    assert (tmp_path / "imports").read_text() == "x"
    assert not inspect_locustfile([script]).has_shape


@pytest.mark.extended
def test_the_import_of_the_command_line_check_is_reused(tmp_path: Path) -> None:
    script = _script(tmp_path)
    read_arguments(["-f", str(script), "--colour", "red"], {})
    assert list(inspect_locustfile([script]).user_classes) == ["Buyer"]
    assert (tmp_path / "imports").read_text() == "x"

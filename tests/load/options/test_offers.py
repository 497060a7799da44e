"""A system's option may have the name of a row of the table."""

import subprocess
import sys

PROGRAM = """
import locust
from types import SimpleNamespace
from swarmproof.load.options import offers
from swarmproof.targets.stores.options import StoreOption

system = SimpleNamespace(options=[StoreOption(name, 7, "") for name in ("headers", "compression", "keepalive")])
offers.SYSTEMS = SimpleNamespace(usable=lambda: {"mine": system}, plugin=str)

def defaults():
    offers.offer(*offers.store_options())
    return [(offers.value(None, one.name), offers.offered[one.name].default) for one in system.options]

assert defaults() == [(7, 7)] * 3, defaults()
import swarmproof.users.websocket.user
assert defaults() == [("", ""), (False, False), ("", "")], defaults()
"""


def test_a_system_has_the_name_until_the_built_in_user_of_the_row_is_imported() -> None:
    subprocess.run([sys.executable, "-c", PROGRAM], timeout=60, check=True)

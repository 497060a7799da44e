"""A server that counts its requests."""

from tests.support.processes import ROOT

SERVER = ROOT / "tests/load/scheduling/timing/arrival_server.py"

"""The path of a server that logs each request."""

from tests.support.processes import ROOT

SERVER = ROOT / "tests/load/scheduling/timing/arrival_server.py"

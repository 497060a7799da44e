"""The fast path against requests itself. `differential.py` has its own process, because it patches the libraries."""

import json
import subprocess
import sys

import pytest

from swarmproof.load.locust_adapter.runtime.optimizations import SWITCH
from tests.support.certificates import make_certificates
from tests.support.processes import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module", params=[20, pytest.param(100, marks=pytest.mark.extended)])
def found(request, tmp_path_factory):
    folder = make_certificates(tmp_path_factory.mktemp("certificates")).ca.parent
    command = [sys.executable, "-m", f"{__package__}.differential", folder, "0", str(request.param)]
    return json.loads(subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True, timeout=290).stdout)


def test_the_server_the_script_and_the_recorders_see_no_difference(found):
    assert found["differences"] == []


def test_the_comparison_reaches_both_endings_and_each_kind_of_failure(found):
    coverage = found["coverage"]
    assert coverage["SocketExchange"] - 40 > coverage["finish_in_libraries"] > 40
    assert coverage.keys() >= {
        *("HTTPError", "ReadTimeout", "ReadTimeoutError", "ConnectionResetError", "SSLError"),
        *("ChunkedEncodingError", "InvalidHeader", "GreenletExit", "Timeout", "ConnectionRefusedError"),
        *("client.hooks", "client.trust_env", "CustomAdapter", "max_retries"),
    }


def test_an_early_or_late_wrapper_sees_every_request_and_is_reported_once(found):
    subjects = ["Session.send", "HTTPConnection.putrequest", "HTTPConnectionPool.urlopen", "client.send"]
    assert found["wrappers"] == 2 * [[[3, subject] for subject in subjects]]


def test_only_tested_versions_take_the_fast_path(found):
    assert found["versions"] == [[0, "requests"], [0, "urllib3"], [3], [0, SWITCH]]

"""The clean-up of a generated load goes where the load went, with the load's login."""

from pathlib import Path

import pytest

from swarmproof.workloads.mixed_load.clean_up import CleanUp
from swarmproof.workloads.resources.routes import Routes
from tests.supervisor.prometheus.servers import Reply, serving
from tests.support.certificates import make_certificates


@pytest.mark.parametrize("variable", ["http_proxy", "NETRC", "REQUESTS_CA_BUNDLE"])
def test_the_environment_supplies_only_a_ca(variable: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    logins, proxied, reasons = [], [], {}
    tls = make_certificates(tmp_path) if variable == "REQUESTS_CA_BUNDLE" else None
    (tmp_path / "netrc").write_text("default login admin password of-another-account\n")
    monkeypatch.setattr("locust.events.init.add_listener", lambda _: None)
    clean_up = CleanUp({"Authorization": "Bearer of-the-load"})
    clean_up.routes["notes"] = Routes("/notes/{id}", "POST /notes")
    with (
        serving(lambda request: logins.append(request.headers["Authorization"]) or Reply(b"", 404), tls) as host,
        serving(lambda request: proxied.append(request.path) or Reply(b"", 404)) as proxy,
    ):
        values = {"http_proxy": proxy, "NETRC": tmp_path / "netrc", "REQUESTS_CA_BUNDLE": tls and tls.ca}
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.setenv(variable, str(values[variable]))
        clean_up._remove([("/notes/1", "notes")], host, reasons)
    assert (logins, proxied, reasons) == (["Bearer of-the-load"], [], {})

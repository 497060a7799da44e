"""Serves `--metrics-port` after Locust has exited, because only the supervisor learns the result.

Nothing here happens unless Locust has left a `Handover`, which it does only for a scraper that is due again.
"""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from socketserver import TCPServer, ThreadingMixIn
from typing import TYPE_CHECKING, Any, Final
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer

lazy from prometheus_client.exposition import CONTENT_TYPE_PLAIN_0_0_4, generate_latest

from swarmproof.records.marks import as_of_now
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.scrapers import Handover
from swarmproof.report.json_values import mapping
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.private_network import PrivateNetwork
lazy from swarmproof.report.metric_families import PENDING, RESULTS, outcome_families, published, result_name

if TYPE_CHECKING:
    from prometheus_client.core import Metric

_POLL_S: Final = 0.05
#: How long a silent connection may keep its thread.
_SILENT_S: Final = 5.0


class FinalMetrics:
    """Call `take_over` when Locust has exited, `await_scrapers` after the verdict, and `close` in any case."""

    def __init__(self, home: RunDirectory, printer: Printer, private: PrivateNetwork | None) -> None:
        self._home, self._printer, self._private = home, printer, private
        self._handover: Handover | None = None
        self._exit_code: int | None = None
        self._open = ExitStack()

    def take_over(self) -> None:
        """Open the port again, if a scraper is awaited. It can be called repeatedly."""
        if (handover := Handover.take(self._home)) is None:
            return
        try:
            server = self._open.enter_context(_MetricsServer(handover.host, handover.port))
        except OSError as error:
            self._printer.warn(f"cannot serve the final metrics at {handover.host}:{handover.port}: {error.strerror}")
            return
        self._handover = handover
        handover.scrapers.excuse([one for one in handover.scrapers.known.values() if one.gone_s > handover.at_s])
        server.set_app(self._application)
        threading.Thread(target=server.serve_forever, args=(_POLL_S,), name="final metrics", daemon=True).start()
        self._open.callback(server.shutdown)
        if self._private:
            self._open.enter_context(self._private.forwarding_after_close())

    def await_scrapers(self, exit_code: int) -> None:
        """Publish the result, and wait within `--metrics-wait` until it has been fetched."""
        self._exit_code = exit_code
        if self._handover:
            self._handover.scrapers.wait(self._printer.say, self._printer.warn)

    def close(self) -> None:
        self._open.close()

    def _application(self, request: dict[str, Any], start_response: Callable[..., object]) -> Iterator[bytes]:
        assert self._handover is not None
        scrapers, exit_code = self._handover.scrapers, self._exit_code
        # Locust's guard against other sites has admitted these names.
        is_admitted = any(request.get("HTTP_HOST", "") == one.host for one in list(scrapers.known.values()))
        if not is_admitted or (request["REQUEST_METHOD"], request["PATH_INFO"]) != ("GET", "/metrics"):
            start_response("404 Not Found", [("Content-Type", "text/plain")])
            yield b"the load is over; the metrics remain at /metrics for their scrapers\n"
            return
        body = self._handover.text.encode() + generate_latest(_Outcome(Path(self._handover.run), exit_code))
        headers = {"Content-Type": CONTENT_TYPE_PLAIN_0_0_4, "X-Content-Type-Options": "nosniff"}
        start_response("200 OK", [*headers.items(), ("Content-Length", str(len(body)))])
        yield body
        scrapers.note(request, has_result=exit_code is not None)


class _Outcome:
    """Collects the faults and the result of the last test. `exit_code` is None until that is concluded."""

    def __init__(self, path: Path, exit_code: int | None) -> None:
        self._run, self._exit_code = RunDirectory(path), exit_code

    def collect(self) -> Iterator[Metric]:
        run, stored = self._run, {}
        with suppress(RunDirectoryError, OSError):
            stored = mapping(run.read_json(VERDICT_JSON))
        info, result = read_run_info(run), PENDING
        if self._exit_code is not None:  # the exit code of the web UI is that of its worst test
            recorded = result_name(info, StoredVerdict.from_json(stored))
            result = RESULTS[self._exit_code] if recorded == PENDING else recorded
        return published(outcome_families(as_of_now(read_faults(run)), stored.get("verdict"), result), info.labels)


class _Handler(WSGIRequestHandler):
    timeout = _SILENT_S

    def log_message(self, *_: Any, **__: Any) -> None:
        """The console belongs to the result."""


class _MetricsServer(ThreadingMixIn, WSGIServer):
    daemon_threads = True

    def __init__(self, host: str, port: int) -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), _Handler)

    def server_bind(self) -> None:
        """Bind without the base class's reverse lookup of the address, which can take seconds."""
        TCPServer.server_bind(self)
        self.server_name, self.server_port = "", self.server_address[1]
        self.setup_environ()

    def handle_error(self, *_: Any) -> None:
        """A client has gone away or fallen silent. The errors of the application do not arrive here."""

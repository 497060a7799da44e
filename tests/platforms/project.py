"""A user's folder, and commands in it. It takes the place of tests/support/real_runs.py, which needs Linux."""

import ctypes
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import psutil

from tests.platforms.servers import LOOPBACK, Servers

IS_WINDOWS = sys.platform == "win32"
IS_WINE = IS_WINDOWS and hasattr(ctypes.WinDLL("ntdll"), "wine_get_version")
CAP_S = 240
#: The encoding of redirected output on Windows in western Europe. It has "ü", but not "注".
CODE_PAGE = "cp1252"
#: A busy machine must not fail these tests.
RUN = ("run", "locustfile.py", "--tolerate", "lag")
ENDLESS = (*RUN, "Customer", "-u", "2", "-t", "10m")
#: The name of each request in the report, and in the servers' log.
LOGGED_AS = {"注文": "order", "echo": "envelope", "toggle": "toggle", "add": "add"}

_PRESS_KEY = """
import ctypes, signal, sys
for number in (signal.SIGINT, signal.SIGBREAK):
    signal.signal(number, signal.SIG_IGN)
kernel = ctypes.WinDLL("kernel32")
kernel.FreeConsole()
assert kernel.AttachConsole(int(sys.argv[1])) and kernel.GenerateConsoleCtrlEvent(int(sys.argv[2]), 0)
"""


def wait_until(condition: Callable[[], Any], what: str) -> Any:
    deadline = time.monotonic() + CAP_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.2)
    return result


def free_port() -> int:
    with socket.create_server((LOOPBACK, 0)) as server:
        return server.getsockname()[1]


class Program:
    """It has a console or a session to itself, as if it had been typed in another terminal."""

    def __init__(self, command: Sequence[str], log: Path, typed: str, **options: Any) -> None:
        options |= {"creationflags": subprocess.CREATE_NO_WINDOW} if IS_WINDOWS else {"start_new_session": True}
        with log.open("wb") as output:
            self.popen = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output, **options)
        with self.popen.stdin as keyboard:
            keyboard.write(typed.encode())
        self._log = log
        self.descendants: list[psutil.Process] = []

    @property
    def output(self) -> str:
        return self._log.read_text(CODE_PAGE, "replace")

    def wait_until(self, condition: Callable[[], Any], what: str) -> None:
        wait_until(lambda: self.popen.poll() is not None or condition(), what)
        assert self.popen.poll() is None, f"it ended before {what}"
        self.descendants = psutil.Process(self.popen.pid).children(recursive=True)

    def interrupt(self) -> None:
        """Press Ctrl-C."""
        self._signal("CTRL_C_EVENT", signal.SIGINT)

    def terminate(self) -> None:
        """Press Ctrl-Break, or send SIGTERM."""
        self._signal("CTRL_BREAK_EVENT", signal.SIGTERM)

    def kill(self) -> None:
        self.popen.kill()

    def _signal(self, event: str, number: int) -> None:
        if IS_WINDOWS:  # the key may end the sender too, so its exit code means nothing
            subprocess.call([sys.executable, "-c", _PRESS_KEY, str(self.popen.pid), str(getattr(signal, event))])
        else:
            os.killpg(self.popen.pid, number)

    def wait(self) -> int:
        """Return the exit code, once the processes that `wait_until` saw have ended too."""
        code = self.popen.wait(CAP_S)
        wait_until(lambda: not any(map(_runs, self.descendants)), "the end of its descendants")
        assert "Traceback" not in self.output
        return code

    def close(self) -> None:
        for process in (self.popen, *self.descendants):
            with suppress(psutil.Error):
                process.kill()
        self.popen.wait()
        print(self.output)


def _runs(process: psutil.Process) -> bool:
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


class Project(ExitStack):
    def __init__(self, place: Path) -> None:
        super().__init__()
        self.servers = self.enter_context(Servers())
        self.folder, self.temporary = place / "Jürgen's 店 tests", place / "temp ü"
        self.temporary.mkdir()
        (self.folder / "data").mkdir(parents=True)
        (self.folder / "data/names.csv").write_bytes(("name\r\n" + "Zoë\r\n" * 20).encode())
        (self.folder / "data/greeting.txt").write_text("Grüße 店", "utf-8")
        shutil.copy(Path(__file__).with_name("locustfile.py"), self.folder)
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "SWARMPROOF"))}
        self.env |= {"PYTHONIOENCODING": CODE_PAGE, "TMPDIR": str(self.temporary), "NO_PROXY": LOOPBACK}
        self.env |= self.servers.addresses
        self._logs = (place / f"{number}.log" for number in range(100))

    def python(
        self, *words: str, python: Sequence[str] = (sys.executable,), cwd: Path | None = None, typed: str = ""
    ) -> Program:
        program = Program([*python, *words], next(self._logs), typed, cwd=cwd or self.folder, env=self.env)
        self.callback(program.close)
        return program

    def start(self, *words: str, **options: Any) -> Program:
        return self.python("-m", "swarmproof", *words, **options)

    def after_orders(self, program: Program) -> None:
        count = self.servers.served["order"] + 20
        program.wait_until(lambda: self.servers.served["order"] >= count, "20 orders")

    @property
    def runs(self) -> list[Path]:
        return sorted(self.folder.glob("runs/2*"))

    def read(self, name: str, run: int = -1) -> Any:
        return json.loads((self.runs[run] / name).read_bytes())

    def ledger(self, run: int = -1) -> dict[str, Any]:
        return {check["name"]: check["evidence"] for check in self.read("verdict.json", run)["checks"]}["ledger orders"]

    def assert_counts_equal_the_log(self) -> None:
        rows = {row["operation"].split()[-1]: row for row in self.read("requests.json") if row["time"] == "response"}
        counts = {logged: rows[name]["count"] for name, logged in LOGGED_AS.items()}
        assert counts == self.servers.served
        assert (counts["order"], counts["envelope"], counts["toggle"]) == (40, 30, 20)
        assert (self.ledger()["acknowledged"], self.ledger()["lost"]) == (40, len(self.servers.lost))

    def await_no_files_left(self) -> None:
        def left() -> list[Path]:
            temporary = (path for path in self.temporary.iterdir() if not path.match("wine-*"))  # Wine's server
            return [*temporary, *self.folder.rglob("control.sock"), *self.folder.rglob("logins")]

        wait_until(lambda: not left(), f"the removal of {left()}")

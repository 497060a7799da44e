"""The pictures in README.md and docs/, from real runs. Needs chromium, and the servers of the example shop.

python -m scripts.screenshots                  # writes docs/images/*.png, in about ten minutes
python -m scripts.screenshots live ledger      # only these, of: live, ledger, report, explore, capacity
"""

import json
import os
import re
import signal
import sys
import tempfile
import urllib.request
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, expect

from benchmarks import capacity
from tests.support.browser import chromium
from tests.support.processes import ROOT, wait_until
from tests.support.programs import SWARMPROOF, Command

IMAGES = ROOT / "docs" / "images"
#: A README is read over slow lines, too.
MAX_BYTES = 300_000

PLAN = """
title = "Three nodes, their leader killed and then cut off"
seed = 7
[[target]]
kind = "raft"
nodes = 3
links = true
[load]
locustfile = "raft_kv"
users = 6
rate = "150/s"
"""

SHOP = ROOT / "examples/shop/plans"
#: The shop's capacity depends on the machine; this server's is known.
QUEUE_PLAN = f"""
title = "A server that can do 300 requests a second"
[[target]]
kind = "command"
name = "app"
command = {json.dumps([sys.executable, str(capacity.SERVER), "{port}", "300", "queue"])}
[load]
locustfile = "visitor.py"
"""
#: Picture -> the command, the page that it writes, and the height to show.
RESULTS = {
    "ledger": (["run", str(SHOP / "lost-orders.toml")], "report.html", 800),
    "report": (["run", "demo"], "report.html", 800),
    "explore": (["explore", str(SHOP / "lost-orders.toml"), "--max-runs", "7"], "summary.html", 800),
    "capacity": (["capacity", "queue.toml", "--threshold", "p99 < 200ms"], "summary.html", 1000),
}


def live(address: str) -> dict[str, Any]:
    with urllib.request.urlopen(f"{address}/swarmproof/live", timeout=30) as reply:
        data: dict[str, Any] = json.load(reply)
        return data


def wait_for_load(address: str, until_s: float) -> None:
    wait_until(lambda: live(address)["now"] >= until_s, f"{until_s} s of load", 120.0, poll_s=1.0)


def strike(page: Page, button: str, said: str) -> None:
    page.get_by_role("button", name=button).click()
    page.locator("#confirm-yes").click()
    expect(page.get_by_role("status")).to_contain_text(said)


def picture(page: Page, name: str) -> None:
    path = IMAGES / f"{name}.png"
    page.screenshot(path=path)
    size = path.stat().st_size
    print(f"{path.relative_to(ROOT)}  {size / 1000:.0f} kB")
    if size > MAX_BYTES:
        sys.exit(f"{path.name} is larger than {MAX_BYTES} bytes; make the window smaller")


def tell(page: Page, address: str) -> None:
    """One test from the form to its verdict, with a picture wherever there is something to see."""
    page.goto(address)
    page.get_by_label("Thresholds").fill("recovery < 10s; fail_ratio < 0.05")
    picture(page, "start-form")
    page.get_by_role("button", name="Start").click()
    page.get_by_role("link", name="Live page").click()
    wait_for_load(address, 8)
    strike(page, "Kill", "was killed by")
    wait_for_load(address, 20)
    strike(page, "Partition", "links are cut")
    wait_for_load(address, 30)
    page.get_by_role("status").evaluate("node => node.textContent = ''")
    picture(page, "live-light")
    wait_for_load(address, 45)
    page.get_by_role("button", name="Stop").click()
    page.get_by_role("button", name="Dark").click()
    expect(page.get_by_role("button", name="Run again")).to_be_enabled(timeout=120_000)
    picture(page, "live-dark")


def result_picture(name: str) -> None:
    """Run a command, and take a picture of its result."""
    arguments, file, height = RESULTS[name]
    env = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}:/usr/sbin"}
    with tempfile.TemporaryDirectory(prefix="screenshots-") as folder:
        Path(folder).chmod(0o755)  # PostgreSQL does not run as root
        Path(folder, "queue.toml").write_text(QUEUE_PLAN)
        visitor = capacity.LOCUSTFILE.format(module="swarmproof", user="FastHttpUser", think_s=0)
        Path(folder, "visitor.py").write_text(visitor)
        SWARMPROOF.run(*arguments, cwd=folder, env=env, capture_output=False)
        with chromium(Path(folder, "profile"), viewport={"width": 1366, "height": height}) as browser:
            page = browser.page()
            page.goto(min(Path(folder).glob(f"runs/*/{file}")).as_uri(), wait_until="networkidle")
            picture(page, name)


def main() -> None:
    names = sys.argv[1:] or ["live", *RESULTS]
    if unknown := set(names) - {"live", *RESULTS}:
        sys.exit(f"there is no picture {min(unknown)!r}")
    for name in names:
        if name == "live":
            live_pictures()
        else:
            result_picture(name)


def live_pictures() -> None:
    """A Raft cluster under load, its leader killed and cut off by hand."""
    with tempfile.TemporaryDirectory(prefix="screenshots-") as name:
        folder = Path(name)
        (folder / "pictures.toml").write_text(PLAN)
        with chromium(folder / "profile", viewport={"width": 1366, "height": 800}) as browser:
            command = Command("run", "pictures.toml", "--web", directory=folder)
            try:
                match = re.search(r"http://\S+(?=;)", command.read_until("web UI at "))
                assert match
                wait_until(lambda: _answers(match[0]), "the web UI", 60.0)
                tell(browser.page(), match[0])
                command.signal(signal.SIGINT)
                command.wait(60)
            finally:
                command.close()


def _answers(address: str) -> bool:
    try:
        with urllib.request.urlopen(address, timeout=5):
            return True
    except OSError:
        return False


if __name__ == "__main__":
    main()

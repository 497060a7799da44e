"""In Chromium, a page of another origin can neither drive nor read the web UI, and the UI's own page still can."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from playwright.sync_api import Page, expect

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support import browser
from tests.support.components import require
from tests.support.processes import wait_until
from tests.web.guarded_ui import LOCUST, RUN, Ui, guarded_ui, listens

#: Tries every way to send a request, and returns what it could read.
OTHER_PAGE = """async (ui) => {
  const body = new URLSearchParams({user_count: 1, spawn_rate: 1});
  const add = (tag, properties) => new Promise((done) =>
    document.body.append(Object.assign(document.createElement(tag), properties, {onload: done, onerror: done})));
  for (const path of ["swarm", "stop", "stats/reset", "change"])
    for (const referrerPolicy of ["origin", "no-referrer"])
      await fetch(ui + path, {method: "POST", mode: "no-cors", body, referrerPolicy}).catch(() => {});
  await add("img", {src: ui + "change"});
  await add("iframe", {src: ui, name: "framed", referrerPolicy: "no-referrer"});
  await add("iframe", {src: ui + "change"});
  document.body.insertAdjacentHTML("beforeend", `<a href="${ui}">UI</a> <a href="${ui}change">change</a>
    <form method=post action="${ui}swarm"><input name=user_count value=1><input name=spawn_rate value=1>
    <button>send</button></form>`);
  return fetch(ui + "logs").then((reply) => reply.text(), () => null);
}"""

#: nginx's defaults, which replace Host with the address of the UI.
NGINX = """
daemon off; master_process off; pid nginx.pid; events {{}}
http {{
    access_log off;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass {ui}; proxy_buffering off; }} }}
}}
"""


@contextmanager
def other_site(folder: Path) -> Iterator[str]:
    (folder / "other.html").write_text("<!doctype html><body>another site</body>")
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=str(folder))) as server:
        thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/other.html"
        finally:
            server.shutdown()
            thread.join()


@contextmanager
def proxy(ui: Ui, port: int) -> Iterator[None]:
    (ui.folder / "nginx.conf").write_text(NGINX.format(port=port, ui=ui.origin))
    with subprocess.Popen([require("nginx"), "-p", str(ui.folder), "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            wait_until(lambda: listens(port), "nginx")
            yield
        finally:
            process.kill()


def try_from_another_site(page: Page, other: str, address: str) -> None:
    page.goto(other)
    assert page.evaluate(OTHER_PAGE, address) is None
    framed = page.frame("framed")
    assert framed is None or not framed.url.startswith(address)
    with page.expect_response(f"{address}swarm") as sent:
        page.get_by_role("button", name="send").click()
    assert sent.value.status == 403
    page.wait_for_url(f"{address}swarm")


def follow_link(page: Page, other: str, address: str, name: str) -> None:
    page.goto(other)
    page.evaluate(OTHER_PAGE, address)
    page.get_by_role("link", name=name).click()


def start_edit_reset_and_stop(page: Page, ui: Ui) -> None:
    page.get_by_role("row", name="Ticker").get_by_role("button").click()
    page.get_by_label("Weight").fill("5")
    page.get_by_role("button", name="Save").click()
    wait_until(lambda: ui.inspect()["weight"] == 5, "the new weight")
    page.get_by_text("Locustfile options").click()
    page.get_by_label("Colour").fill("sslkeylogfile")
    page.get_by_role("button", name="Start").click()
    expect(page.get_by_role("alert").filter(has_text="sslkeylogfile")).to_be_visible()
    page.get_by_label("Colour").fill("blue")
    page.get_by_label("Bucket").fill("new")
    page.get_by_role("button", name="Start").click()
    wait_until(lambda: ui.send("GET", "/stats/requests").json()["state"] == "running", "the running test")
    page.reload()
    assert [ui.inspect()["options"][name] for name in ("colour", "s3_v10_bucket")] == ["blue", "new"]
    page.get_by_role("button", name="Edit").click()
    page.get_by_label("Number of users").fill("2")
    page.get_by_role("button", name="Update").click()
    wait_until(lambda: ui.inspect()["users"] == 2, "the second user")
    with page.expect_response("**/stats/reset") as reset:
        page.get_by_role("button", name="Reset").click()
    assert reset.value.text() == "ok"
    page.get_by_role("button", name="Stop").click()
    wait_until(lambda: ui.inspect()["state"] == "stopped", "the stop")


# Under a name, over plain HTTP, Chromium sends no Sec-Fetch headers.
@pytest.mark.extended
@pytest.mark.parametrize("way", ["address", "name", "proxy"])
def test_only_the_ui_itself_drives_a_test(way: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(browser, "ARGUMENTS", (*browser.ARGUMENTS, "--host-resolver-rules=MAP *.test 127.0.0.1"))
    (proxy_port,) = free_ports(1)
    options = ("--class-picker", "--web-allowed-hosts", f"ui.test:{proxy_port}")
    with ExitStack() as stack:
        chromium = stack.enter_context(browser.chromium(tmp_path / "profile"))
        ui = stack.enter_context(guarded_ui(tmp_path, *(RUN if way == "address" else LOCUST), *options))
        other = stack.enter_context(other_site(tmp_path))
        if way == "proxy":
            stack.enter_context(proxy(ui, proxy_port))
        host = {"address": f"127.0.0.1:{ui.port}", "name": f"ui.test:{ui.port}", "proxy": f"ui.test:{proxy_port}"}[way]
        address, page = f"http://{host}/", chromium.page(watched=False)

        try_from_another_site(page, other, address)
        rebound = page.goto(f"http://rebound.test:{ui.port}/logs")
        assert rebound.status == 403
        assert page.evaluate("fetch('logs', {referrerPolicy: 'no-referrer'}).then((reply) => reply.status)") == 403
        follow_link(page, other, address, "change")
        expect(page.get_by_role("link", name="Continue")).to_be_visible()
        assert (ui.inspect()["state"], ui.inspect()["changes"]) == ("ready", 0)
        page.get_by_role("link", name="Continue").click()
        wait_until(lambda: ui.inspect()["changes"] == 1, "the confirmed request")

        follow_link(page, other, address, "UI")
        start_edit_reset_and_stop(page, ui)

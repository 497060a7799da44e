"""The site of docs/guides/forms.md: a login and a form for notes, both with a CSRF token.

SITE_PASSWORD=... python -m tests.documents.forms_server 8080

While its folder has a file `drop`, it confirms every fifth note without storing it.
"""

import html
import itertools
import os
import secrets
import sys
from dataclasses import dataclass, field
from http import HTTPStatus
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

DROP_EVERY = 5


@dataclass
class Session:
    key: str = field(default_factory=secrets.token_hex)
    token: str = field(default_factory=secrets.token_hex)
    is_logged_in: bool = False


sessions: dict[str, Session] = {}
notes: list[str] = []
note_numbers = itertools.count(1)


class Site(BaseHTTPRequestHandler):
    """Answers as Django does: 403 for a stale token, the form again for a wrong password, 302 after a success."""

    def do_GET(self) -> None:
        session, path = self.session(), urlsplit(self.path).path
        if path != "/login/" and not session.is_logged_in:
            self.redirect(session, f"/login/?next={path}")
        elif path == "/notes/":
            self.answer(session, HTTPStatus.OK, "".join(f"<li>{html.escape(note)}</li>" for note in notes))
        else:
            self.show_form(session)

    def do_POST(self) -> None:
        session, path = self.session(), urlsplit(self.path).path
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if form.get("csrf") != session.token:
            self.answer(session, HTTPStatus.FORBIDDEN, "CSRF verification failed")
        elif path == "/login/":
            self.log_in(session, form)
        elif not session.is_logged_in:
            self.redirect(session, f"/login/?next={path}")
        else:
            if next(note_numbers) % DROP_EVERY or not Path("drop").exists():
                notes.append(form["text"])
            self.redirect(session, "/notes/")

    def log_in(self, session: Session, form: dict[str, str]) -> None:
        if (form.get("username"), form.get("password")) != ("ann", os.environ["SITE_PASSWORD"]):
            self.show_form(session)
            return
        session.is_logged_in, session.token = True, secrets.token_hex()
        self.redirect(session, "/notes/")

    def session(self) -> Session:
        """Return the session that the request's cookie names, or a new one."""
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("session")
        if cookie is not None and cookie.value in sessions:
            return sessions[cookie.value]
        session = Session()
        sessions[session.key] = session
        return session

    def show_form(self, session: Session) -> None:
        form = f'<form method="post"><input type="hidden" name="csrf" value="{session.token}"></form>'
        self.answer(session, HTTPStatus.OK, form)

    def redirect(self, session: Session, location: str) -> None:
        self.answer(session, HTTPStatus.FOUND, "", location)

    def answer(self, session: Session, status: HTTPStatus, page: str, location: str = "") -> None:
        body = page.encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Set-Cookie", f"session={session.key}; Path=/")
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    with ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Site) as server:
        print("forms listening", flush=True)
        server.serve_forever()

"""The login of `--web-login`: Locust shows the form and guards its routes, and leaves who may enter to us.

The password is taken from the environment, SWARMPROOF_WEB_PASSWORD (and SWARMPROOF_WEB_USER, "swarmproof" unless
set): a command line can be read by everybody on the machine. A locustfile with a login of its own keeps it.
"""

import hmac
import os
import secrets
from typing import TYPE_CHECKING, Any, Final

import gevent
from flask import Response, redirect, request, session, url_for
from flask_login import UserMixin, current_user, login_user  # type: ignore[import-untyped]

from swarmproof.load.locust_adapter.environment.parts import app_of

if TYPE_CHECKING:
    from locust.web import WebUI

PASSWORD_VARIABLE: Final = "SWARMPROOF_WEB_PASSWORD"
USER_VARIABLE: Final = "SWARMPROOF_WEB_USER"
DEFAULT_USER: Final = "swarmproof"

#: A wrong password costs so much: guessing is slow, and other requests are served meanwhile.
WRONG_COSTS_S: Final = 1.0
#: Our hooks read the forms of these routes, and may answer. Locust checks the login only afterwards, in the view.
_HOOKED: Final = ("locust.swarm", "locust.update_user")


class _Person(UserMixin):  # type: ignore[misc]
    def __init__(self, name: str) -> None:
        self.id = name


def install(web_ui: WebUI) -> None:
    """Check the login before all hooks that the application has so far, and accept the environment's password."""

    def require_login() -> Any:
        return web_ui.login_manager.unauthorized() if request.endpoint in _HOOKED and not is_let_in(web_ui) else None

    app_of(web_ui).before_request_funcs.setdefault(None, []).insert(0, require_login)
    _accept_password(web_ui)


def is_let_in(web_ui: WebUI) -> bool:
    """Whether the sender of this request has logged in, or need not. Flask-Login would also let any OPTIONS in."""
    return not web_ui.web_login or bool(app_of(web_ui).config.get("LOGIN_DISABLED") or current_user.is_authenticated)


def _accept_password(web_ui: WebUI) -> None:
    password = os.environ.get(PASSWORD_VARIABLE, "").strip()
    name = os.environ.get(USER_VARIABLE, "") or DEFAULT_USER
    if not password:
        return
    if not app_of(web_ui).secret_key:
        app_of(web_ui).secret_key = secrets.token_hex(32)  # signs the cookie; signed out when the process ends
    app_of(web_ui).config["SESSION_COOKIE_SAMESITE"] = "Lax"
    web_ui.login_manager.user_loader(lambda known: _Person(name) if known == name else None)
    base = (getattr(web_ui.environment.parsed_options, "web_base_path", "") or "").rstrip("/")
    web_ui.auth_args = {**web_ui.auth_args, "username_password_callback": f"{base}/swarmproof/login"}

    @app_of(web_ui).post(f"{base}/swarmproof/login", endpoint="swarmproof.sign_in", provide_automatic_options=False)
    def sign_in() -> Response:
        given_name = request.form.get("username", "").encode()
        given_password = request.form.get("password", "").encode()
        right = hmac.compare_digest(given_name, name.encode()) & hmac.compare_digest(given_password, password.encode())
        if not right:
            gevent.sleep(WRONG_COSTS_S)
            session["auth_error"] = "Wrong user name or password"
            return redirect(url_for("locust.login"))  # type: ignore[return-value]
        session["auth_error"] = None
        login_user(_Person(name))
        return redirect(url_for("locust.index"))  # type: ignore[return-value]


def problem(web_ui: WebUI) -> str:
    """What is missing for --web-login to let anybody in, as a sentence; "" when nothing is."""
    if not web_ui.web_login or web_ui.login_manager.user_callback or web_ui.login_manager.request_callback:
        return ""
    return (
        f"--web-login needs a password: set {PASSWORD_VARIABLE} in the environment "
        f"(and {USER_VARIABLE}, default {DEFAULT_USER}), or implement a login in the locustfile"
    )

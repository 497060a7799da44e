"""Reads the address and credentials of a named context with the client library.

A token is kept until it expires or is refused. The library would run a login plugin for every request in the token's
last five minutes.
"""

import logging
import logging.handlers
import math
import os
import ssl
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from swarmproof.core.redaction import redact, remember_secret
from swarmproof.targets.runtime.errors import TargetError

#: A login that the server keeps refusing must not run its plugin for every request.
_REPLACE_EVERY_S: Final = 10.0


class Login:
    """Errors: TargetError."""

    def __init__(self, context: str, kubeconfig: Path | None) -> None:
        if not context:
            raise TargetError("name a Kubernetes `context`; the current one is never assumed")
        try:
            from kubernetes import config  # an extra
        except ImportError as error:
            raise TargetError("Kubernetes needs its client library: install swarmproof[kubernetes]") from error
        self.files = files = str(kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config")
        if not any(Path(name).expanduser().is_file() for name in files.split(os.pathsep) if name):
            raise TargetError(f"there is no kubeconfig at {files}; set `kubeconfig` or KUBECONFIG")
        self._context, self._lock = context, threading.Lock()
        self._headers: dict[str, str] = {}
        self._expires_at, self._replaced_at = math.inf, -math.inf
        with self._loading() as folder:
            self._config = config.kube_config.KubeConfigMerger(files).config
            contexts = self._config.value["contexts"]
            names = [each["name"] for each in contexts]
            if context not in names:
                raise TargetError(f"{files} has no context {context!r}; it has: {', '.join(names) or 'none'}")
            self.settings = self._log_in(folder)
            entry = contexts[names.index(context)]["context"]
            #: Those of the context's cluster and user.
            self.names: dict[str, str] = {key: entry[key] for key in ("cluster", "user") if key in entry}
            self.tls = self._tls_context()

    def headers(self) -> dict[str, str]:
        """The credentials for a request."""
        with self._lock:
            if time.time() >= self._expires_at:
                with self._loading() as folder:
                    self._log_in(folder)
            for value in self._headers.values():
                remember_secret(value.rpartition(" ")[2])
            return dict(self._headers)

    def replace(self, refused: dict[str, str]) -> bool:
        """Log in again after the server has refused these credentials. Return whether there are others now."""
        with self._lock:
            if refused and refused == self._headers and time.monotonic() - self._replaced_at > _REPLACE_EVERY_S:
                self._expires_at, self._replaced_at = 0.0, time.monotonic()
        return self.headers() != refused

    def _log_in(self, folder: str) -> Any:
        """Get a token, if the user has one, and return the library's settings."""
        from kubernetes import client, config

        settings = client.Configuration()
        loader = config.kube_config.KubeConfigLoader(
            self._config, self._context, config_base_path=None, temp_file_path=folder
        )
        loader.load_and_set(settings)
        if token := getattr(loader, "token", ""):
            expires_at = loader.expiry.timestamp() if hasattr(loader, "expiry") else math.inf
            # If a new token seems to have expired, this machine's clock is wrong, and the server decides.
            self._expires_at = expires_at if expires_at > time.time() else math.inf
            self._headers = {"authorization": token}
        return settings

    @contextmanager
    def _loading(self) -> Iterator[str]:
        """Yield a folder for the library's files, and turn its failures into a TargetError."""
        from kubernetes import config

        context, files = self._context, self.files
        # The library writes embedded keys to files, which would outlast a SIGKILL. They are needed only to set up TLS.
        with tempfile.TemporaryDirectory() as folder, _logged_errors() as errors:
            try:
                yield folder
            except TargetError:
                raise
            except (config.ConfigException, OSError) as error:
                raise TargetError(redact(f"cannot use the context {context!r} of {files}: {error}")) from error
            except Exception as error:  # a parser's message would quote the file, with its tokens
                raise TargetError(f"{files} is not a valid kubeconfig ({type(error).__name__})") from None
        if errors:
            raise TargetError(redact(f"cannot log in to the context {context!r}: {errors[0].getMessage().strip()}"))

    def _tls_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.settings.ssl_ca_cert)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # kubectl accepts the older CAs that many clusters have
        if not self.settings.verify_ssl:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.settings.cert_file:
            context.load_cert_chain(self.settings.cert_file, self.settings.key_file)
        self.settings.ssl_ca_cert = self.settings.cert_file = self.settings.key_file = None
        return context


@contextmanager
def _logged_errors() -> Iterator[list[logging.LogRecord]]:
    """The library only logs that a credential plugin failed, and then goes on without a login."""
    handler = logging.handlers.BufferingHandler(capacity=100)
    handler.setLevel(logging.ERROR)
    thread = threading.get_ident()
    handler.addFilter(lambda record: record.thread == thread)
    logging.root.addHandler(handler)
    try:
        yield handler.buffer
    finally:
        logging.root.removeHandler(handler)

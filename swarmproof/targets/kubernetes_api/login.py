"""Reads the address and credentials of a named context with the client library."""

import logging
import logging.handlers
import os
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from swarmproof.core.redaction import redact, remember_secret
from swarmproof.targets.runtime.errors import TargetError


class Login:
    """Errors: TargetError."""

    def __init__(self, context: str, kubeconfig: Path | None) -> None:
        if not context:
            raise TargetError("name a Kubernetes `context`; the current one is never assumed")
        try:
            from kubernetes import client, config  # an extra
        except ImportError as error:
            raise TargetError("Kubernetes needs its client library: install swarmproof[kubernetes]") from error
        self.files = files = str(kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config")
        if not any(Path(name).expanduser().is_file() for name in files.split(os.pathsep) if name):
            raise TargetError(f"there is no kubeconfig at {files}; set `kubeconfig` or KUBECONFIG")
        self.settings: Any = client.Configuration()
        # The library writes embedded keys to files, which would outlast a SIGKILL. They are needed only to set up TLS.
        with tempfile.TemporaryDirectory() as folder, _logged_errors() as errors:
            try:
                contexts = config.kube_config.KubeConfigMerger(files).config.value["contexts"]
                names = [each["name"] for each in contexts]
                if context not in names:
                    raise TargetError(f"{files} has no context {context!r}; it has: {', '.join(names) or 'none'}")
                config.load_kube_config(files, context, self.settings, persist_config=False, temp_file_path=folder)
                entry = contexts[names.index(context)]["context"]
                #: Those of the context's cluster and user.
                self.names: dict[str, str] = {key: entry[key] for key in ("cluster", "user") if key in entry}
                self.tls = self._tls_context()
            except TargetError:
                raise
            except (config.ConfigException, OSError) as error:
                raise TargetError(redact(f"cannot use the context {context!r} of {files}: {error}")) from error
            except Exception as error:  # a parser's message would quote the file, with its tokens
                raise TargetError(f"{files} is not a valid kubeconfig ({type(error).__name__})") from None
        if errors:
            raise TargetError(redact(f"cannot log in to the context {context!r}: {errors[0].getMessage().strip()}"))

    def headers(self) -> dict[str, str]:
        """The credentials for a request. The library renews an expiring token."""
        headers = {each["key"]: each["value"] for each in self.settings.auth_settings().values() if each["value"]}
        for value in headers.values():
            remember_secret(value.rpartition(" ")[2])
        return headers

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
    logging.root.addHandler(handler)
    try:
        yield handler.buffer
    finally:
        logging.root.removeHandler(handler)

"""Which servers' certificates a `FastHttpUser` verifies. Readers and setups beside it follow the same rule."""

import ssl
from typing import Any, NamedTuple

lazy from requests.utils import DEFAULT_CA_BUNDLE_PATH

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.load import options


class Trust(NamedTuple):
    """`insecure` is the user's attribute, and `ca_file` the option `--tls-ca`, which takes precedence."""

    insecure: bool | None = None
    ca_file: str = ""

    @classmethod
    def of(cls, user: Any, parsed_options: Any) -> Trust:
        """That of a user or its class. The `insecure` of a `client_pool` replaces the user's."""
        of_pool = getattr(user.client_pool, "client_args", {})
        insecure = of_pool.get("insecure", user.insecure)
        is_unknown = insecure is None or isinstance(insecure, property)  # only an instance has a property's value
        return cls(None if is_unknown else bool(insecure), options.value(parsed_options, "tls_ca"))

    def verifies(self, host: str, proxy_host: str | None = None) -> bool:
        """Whether a connection verifies the certificate and the name. No name is resolved: DNS could lie as well."""
        if self.ca_file:
            return True
        if self.insecure is not None:
            return not self.insecure
        return not (leads_to_loopback(host) and (proxy_host is None or leads_to_loopback(proxy_host)))

    @property
    def authorities(self) -> str:
        """The file of the CAs to trust."""
        return self.ca_file or ssl.get_default_verify_paths().cafile or DEFAULT_CA_BUNDLE_PATH

    @property
    def advice(self) -> str:
        """What to do about a refused certificate."""
        if self.ca_file:
            return "check --tls-ca, or omit it and set insecure = True"
        return "use --tls-ca FILE, or set insecure = True"

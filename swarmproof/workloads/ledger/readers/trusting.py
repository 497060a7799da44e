"""A requests session that verifies certificates as swarmproof's `FastHttpUser` does."""

import sys
from typing import Any
from urllib.parse import urlsplit

import locust  # noqa: F401  (it must patch ssl before requests imports it)
import requests
from locust.env import Environment

from swarmproof.client.connections.trust import Trust


def trust_of(user: Any, environment: Environment) -> Trust | None:
    """Return the `Trust` of a user or a class; None unless it is swarmproof's `FastHttpUser`."""
    module = sys.modules.get("swarmproof.users.http.user")  # importing it would add command-line options
    is_ours = module is not None and issubclass(user if isinstance(user, type) else type(user), module.FastHttpUser)
    return Trust.of(user, environment.parsed_options) if is_ours else None


def host_of(user_class: Any, environment: Environment) -> str:
    return urlsplit(str(environment.host or user_class.host)).netloc


def hosts_with_ca(environment: Environment) -> dict[str, Trust]:
    """Return the `Trust` of each host that the users verify with `--tls-ca`."""
    trusts = ((user, trust_of(user, environment)) for user in environment.user_classes)
    return {host_of(user, environment): trust for user, trust in trusts if trust and trust.ca_file}


def users_verify(environment: Environment, base_url: str, *, is_named: bool) -> Trust | bool:
    """Return `verify` for a session beside the users. `is_named`: the script has chosen its host with `host=`."""
    users = [user for user in environment.user_classes if host_of(user, environment) == urlsplit(base_url).netloc]
    if not (users or is_named):
        users = environment.user_classes
    trusts = [trust for user in users if (trust := trust_of(user, environment))]
    is_insecure = any(getattr(user, "insecure", False) for user in users if not trust_of(user, environment))
    if not trusts:
        return is_named or not is_insecure
    settings = {trust.insecure for trust in trusts}
    if is_insecure or True in settings:
        return trusts[0]._replace(insecure=True)
    return trusts[0]._replace(insecure=False if False in settings else None)


class TrustingSession(requests.Session):
    """Its `verify` may also be a `Trust`, which decides for the host of each request and of each redirect."""

    verify: Any

    def send(self, request: Any, **options: Any) -> Any:
        trust = options.get("verify", self.verify)
        if isinstance(trust, Trust):
            request.trust = trust
            options["verify"] = trust.verifies(urlsplit(request.url).hostname or "") and trust.authorities
        return super().send(request, **options)

    def resolve_redirects(self, resp: Any, req: Any, *arguments: Any, **options: Any) -> Any:
        if trust := getattr(req, "trust", None):
            options["verify"] = trust
        return super().resolve_redirects(resp, req, *arguments, **options)

"""What those who come from HttpUser may write, and what to write here instead."""

from typing import Any, Final, NoReturn

#: Arguments of requests' own client, by name.
ARGUMENTS: Final = {
    "timeout": "set network_timeout and connection_timeout of the user class",
    "verify": "set insecure = False or ssl_context_factory of the user class",
    "cert": "give a context with the certificate: ssl_context_factory of the user class",
    "proxies": "set proxy_host and proxy_port of the user class",
    "cookies": "put them into self.client.cookiejar, or send a Cookie header",
    "hooks": "inspect the response after the call returns",
}
#: Attributes of requests' session.
ATTRIBUTES: Final = {
    "verify": ARGUMENTS["verify"],
    "cert": ARGUMENTS["cert"],
    "proxies": ARGUMENTS["proxies"],
    "cookies": "use self.client.cookiejar",
    "params": "use params= with each request",
    "hooks": "use Locust's request event",
    "trust_env": "environment variables are not used: set proxy_host and proxy_port of the user class",
    "client": "timeouts, redirects, proxies and headers are attributes of the user class",
}


def refuse(arguments: dict[str, Any]) -> NoReturn:
    """Raises TypeError, with what to write instead."""
    name = next(iter(arguments))
    instead = ARGUMENTS.get(name, "parameters of the URL go into params=, a form into data=")
    raise TypeError(f"FastHttpUser's requests take no {name}=: {instead}")


class Refused:
    """An attribute that is not there, neither to read nor, unnoticed, to set."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._text = f"FastHttpUser has no self.client.{name}: {ATTRIBUTES[name]}"

    def __get__(self, instance: Any, owner: type) -> Any:
        if instance is None:
            return self
        raise AttributeError(self._text)

    def __set__(self, instance: Any, value: Any) -> NoReturn:
        raise AttributeError(self._text)

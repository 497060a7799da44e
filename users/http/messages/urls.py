"""From a URL to where a connection goes and what its request line says."""

import re
from functools import lru_cache
from typing import Final, NamedTuple
from urllib.parse import SplitResult, unquote, urljoin, urlsplit, urlunsplit

from requests.utils import requote_uri

from swarmproof.core.network.addresses import format_address
from swarmproof.protocols.host import name_problem
from swarmproof.users.http.failures import BadUrl

DEFAULT_PORTS: Final = {"http": 80, "https": 443}
# What needs no quoting; a URL with anything else is looked at more closely.
_SAFE: Final = r"[A-Za-z0-9\-._~!$&'()*+,/:;=?@\[\]]*+"
# Escapes of unreserved characters are excluded, because `requote_uri` decodes them.
_ESCAPE: Final = r"%(?i:[0189A-F][0-9A-F]|2[0-9ABCF]|3[A-F]|[46]0|5[B-E]|7[BCDF])"
_PLAIN: Final = re.compile(rf"{_SAFE}(?:{_ESCAPE}{_SAFE})*", re.ASCII)
_ORIGIN: Final = re.compile(r"https?://[\w.:\[\]-]++(?=/)", re.ASCII)
_SIMPLE_ORIGIN: Final = re.compile(r"https?://[\w.:-]++(?=/)", re.ASCII)
#: Matches a path and query that go into the request line unchanged.
is_plain_target: Final = re.compile(rf"/{_PLAIN.pattern}(?<!\?)", re.ASCII).fullmatch
_ABSOLUTE: Final = re.compile(r"https?://", re.IGNORECASE)

NO_SCHEME: Final = "the URL has no scheme: it must begin with http://, https:// or, after the host, with /"


class Address(NamedTuple):
    """Where a connection goes."""

    tls: bool
    host: str
    port: int

    @property
    def authority(self) -> str:
        """As it stands in the Host header: without the scheme's own port."""
        if self.port == DEFAULT_PORTS["https" if self.tls else "http"]:
            return f"[{self.host}]" if ":" in self.host else self.host
        return format_address(self.host, self.port)

    @property
    def origin(self) -> str:
        return f"{'https' if self.tls else 'http'}://{self.authority}"


class Place(NamedTuple):
    """What a URL names: a server, and the target of the request line (`/path?query`, quoted)."""

    address: Address
    target: str


class Base(NamedTuple):
    """What stands behind `--host`. `url` is without the user's name and password, which are in `credentials`."""

    url: str
    place: Place
    credentials: tuple[str, str] | None
    #: "/" if that was removed from the end of `url`.
    slash: str = ""

    @property
    def as_given(self) -> str:
        return self.url + self.slash


def is_absolute(url: str) -> bool:
    return _ABSOLUTE.match(url) is not None


@lru_cache
def parse_base(url: str) -> Base:
    """The host of a user class or of `--host`. Raises BadUrl with a sentence for the user."""
    place = locate(url)
    split = urlsplit(url.strip())
    credentials = None
    if split.username and split.password:
        credentials = unquote(split.username), unquote(split.password)
    bare = urlunsplit(split._replace(netloc=split.netloc.rpartition("@")[2]))
    slash = "/" if split.path == "/" and bare.endswith("/") else ""
    return Base(bare.removesuffix(slash), place, credentials, slash)


def follow(url: str, location: str) -> tuple[str, Address, str]:
    """Return the URL that a redirect from `url` leads to, its server and its target. Raises BadUrl."""
    # `urljoin` is slow, and in the usual cases it only concatenates.
    if ";" not in location:
        if (origin := _SIMPLE_ORIGIN.match(location)) and is_plain_target(target := location[origin.end() :]):
            return location, _address(origin[0]), target
        is_path = is_plain_target(location) and not (location.startswith("//") or "/." in location)
        if is_path and (origin := _SIMPLE_ORIGIN.match(url)):
            return origin[0] + location, _address(origin[0]), location
    try:
        url = urljoin(url, location)
    except ValueError:
        raise BadUrl("redirected to a URL with a malformed host") from None
    if not is_absolute(url):
        raise BadUrl("redirected to a URL that is not HTTP")
    return url, *locate(url)


def locate(url: str) -> Place:
    """Where an absolute URL leads. Raises BadUrl."""
    if origin := _ORIGIN.match(url):
        target = url[origin.end() :]
        if is_plain_target(target):
            return Place(_address(origin[0]), target)
        if target.isprintable() and "#" not in target and target[-1] not in "? ":  # `_parse` would remove nothing
            return Place(_address(origin[0]), requote_uri(target))
    return _parse(url)


@lru_cache(maxsize=1_024)
def _address(origin: str) -> Address:
    return _parse(origin).address


def _parse(url: str) -> Place:
    if not is_absolute(url.strip()):
        raise BadUrl(NO_SCHEME)
    try:
        split = urlsplit(url.strip())
        host, port = split.hostname, split.port
    except ValueError:
        raise BadUrl("the URL has a malformed host or port") from None
    if not host:
        raise BadUrl("the URL has no host name")
    problem = None if ":" in host else name_problem(host)
    if problem is not None:
        raise BadUrl(f"the URL {problem}")
    tls = split.scheme.lower() == "https"
    address = Address(tls, host, port or DEFAULT_PORTS[split.scheme.lower()])
    return Place(address, _target(split))


def _target(split: SplitResult) -> str:
    path = split.path or "/"
    return quoted(f"{path}?{split.query}" if split.query else path)


def quoted(target: str) -> str:
    """A request line's target without characters that cannot stand there; what is quoted already stays."""
    return target if _PLAIN.fullmatch(target) else requote_uri(target)

"""The quick way to the paths of a redirect agrees with urllib."""

from itertools import product
from urllib.parse import urljoin, urlsplit

from swarmproof.load.locust_adapter.http_clients.diversions import paths_of


def test_the_paths_are_those_of_urllib():
    for pieces in product(["", "https://h:1", "//h"], *[["", "/", "/a", "b.c", "/..", "/.", "?q=/x", ";s", "#f"]] * 3):
        for asked, reached in (("http://h/x/y?z", "".join(pieces)), ("".join(pieces), "/login")):
            expected = [urlsplit(url).path.partition(";")[0] for url in (asked, urljoin(asked, reached))]
            assert paths_of(asked, reached) == expected, (asked, reached)

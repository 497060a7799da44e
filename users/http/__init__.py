"""HTTP: `FastHttpUser`, with the face of Locust's.

bodies.py       request bodies and query strings
caches.py       cache hits, as opposed to crossed replies
checks.py       whether a response is a success: its status, what was expected of it, and whose it is
chunks.py       chunked bodies
connecting.py   from an address to a socket: through a proxy if there is one, with TLS as the user class wants it
connection.py   the connection core for HTTP: who closes when, proxies, and bodies that are read while they come
cookie_rules.py  what the default cookie policy makes of a URL and of a cookie's attributes
cookies.py      cookies, by the standard library's jar
decoding.py     compressed bodies: gzip, deflate, brotli, zstd; whole ones, and in pieces while they come
encoder.py      requests as bytes
exchange.py     fixed HTTP requests in the engine (`FastHttpUser.engine_mix`)
expect.py       `expect=`: what a response must be, beside arriving
failures.py     why an HTTP request failed, where the connection core has no words for it
fixed.py        requests that are the same each time, for engine mode (`--engine`)
heads.py        response heads: ordinary ones by a regular expression, the others by llhttp (`httptools`)
ids.py          whose response is this? Told by servers that send a request's id back
pool.py         the connections of a user, by server: taken for a request, given back with its response
reader.py       responses out of the bytes of one connection
recording.py    what is written down of an HTTP request: Locust's row is (method, name), as for its own users
refusals.py     what those who come from HttpUser may write, and what to write here instead
reports.py      what becomes of a request whose outcome its task decides (`catch_response=True`)
request_headers.py  a request's header lines: laid out once by name, filled with each request's values
response.py     what `self.client.get(...)` gives: Locust's FastResponse
round_trips.py  from a request to its response: a connection, another one if the server has left the first
session.py      `self.client`: Locust's FastHttpSession on the connection core
session_state.py  what `self.client` keeps between requests: host, login, headers, cookies, connections
streams.py      the body of a response that is read while it comes (`stream=True`)
urls.py         from a URL to where a connection goes and what its request line says
user.py         Locust's FastHttpUser on the connection core: change the import
verbs.py        `put`, `delete` and the others: `request` with a method
"""

from swarmproof.users.http.fixed import FixedRequest
from swarmproof.users.http.user import FastHttpUser

__all__ = ["FastHttpUser", "FixedRequest"]

"""The load generator. Code that runs in Locust's processes, whatever the protocol, belongs here.

`fleet` extends the master and its workers, `web_guard` protects the web UI, and only `locust_adapter` patches Locust.
The rest is the machinery under the users.

To follow one request read `client.py` (`Client.perform`), `connections/connection.py` (`Connection.exchange`) and
`recording/requests.py`; the rest answers questions that those raise. With `--engine` it begins in `engine/loop.py`.
"""

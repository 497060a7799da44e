"""The machinery under the users: what a request goes through, whatever its protocol.

To follow one request read `client.py` (`Client.perform`), `connections/connection.py` (`Connection.exchange`) and
`recording/requests.py`; the rest answers questions that those raise. With `--engine` it begins in `engine/loop.py`.
"""

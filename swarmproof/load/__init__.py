"""The load generator. Code that runs in Locust's processes, whatever the protocol, belongs here.

The package has floors, and imports only go down. "Layers of load" in pyproject.toml has the exact order.

    user, metrics, numbering, ...    what a script imports; importing it attaches the extension
    extension                        puts the floors below together, and connects them to Locust's events
    web, monitoring                  show a run in progress
    client, calls, connections, ...  the machinery under the users, and the scheduler
    final_reading, setups            what a script does after and before its load
    fleet                            how workers join, and what passes between them and the master
    control                          steers the load, and holds the state that the floors above share
    measuring, observing             what a process notes about its own users
    startup                          what a process is told; the supervisor imports it too
    locust_adapter                   the only place that patches Locust

To follow one request read `client.py` (`Client.perform`), `connections/connection.py` (`Connection.exchange`) and
`recording/requests.py`; the rest answers questions that those raise. With `--engine` it begins in `engine/loop.py`.
"""

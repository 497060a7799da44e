"""What the clients of all protocols share, from a script's call down to the socket.

user.py        the base class of the users
base.py        `Client.perform`: encode, send, wait, check
request.py     begins and ends every request
calls/         `expect=`, errors and pushes
connections/   sockets, and the matching of replies to requests by id
recording/     statistics, failures and the circuit breaker
engine/        the faster loop of `--engine`
"""

"""Reads how long a worker has been silent, and keeps Locust from acting on it. `node` is a `WorkerNode`.

Locust resets a counter with each heartbeat, counts it down, and declares the worker missing below zero. The countdown
pauses with the master, so a stalled master blames no worker.
"""

import time
from typing import Any, Final

import gevent
import zmq
from locust import runners
from locust.rpc import Message
from zmq.utils.monitor import recv_monitor_message

#: Added to the counter, so that it never reaches zero.
_HELD: Final = 1 << 40


def hold(node: Any) -> None:
    """Keep Locust from declaring a worker missing, or forgetting it. The worker's next heartbeat undoes this."""
    if node.heartbeat <= runners.HEARTBEAT_LIVENESS:
        node.heartbeat += _HELD


def release(node: Any) -> None:
    node.heartbeat = runners.HEARTBEAT_LIVENESS


def _missed(node: Any) -> int:
    return int(runners.HEARTBEAT_LIVENESS - node.heartbeat) % _HELD


def silence_s(node: Any) -> float:
    return _missed(node) * runners.HEARTBEAT_INTERVAL


def is_silent(node: Any) -> bool:
    """Whether Locust would have declared the worker missing."""
    return _missed(node) > runners.HEARTBEAT_LIVENESS


def exits_in_s(node: Any) -> float:
    """Return the time after which a worker that stays cut off has stopped its users. It checks once a second."""
    return runners.MASTER_HEARTBEAT_TIMEOUT + 1 - silence_s(node)


def is_connected(runner: runners.MasterRunner, node: Any) -> bool:
    """Whether the master has an open connection to the worker. Workers ignore the message that tests this."""
    socket = runner.server.socket
    if socket.closed:
        return False
    socket.set(zmq.ROUTER_MANDATORY, 1)
    try:
        socket.send_multipart([node.id.encode(), Message("ack", None, node.id).serialize()], zmq.NOBLOCK)
    except zmq.ZMQError as error:
        return bool(error.errno == zmq.EAGAIN)
    finally:
        socket.set(zmq.ROUTER_MANDATORY, 0)
    return True


def outwait_blocked_master(worker: Any) -> None:
    """Keep a worker that is in no test from quitting for lack of heartbeats, as long as its connection is open."""

    def watch() -> None:
        while True:
            socket, is_open = worker.client.socket, True
            with socket.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED) as monitor:
                try:
                    while socket is worker.client.socket:
                        while monitor.get(zmq.EVENTS) & zmq.POLLIN:
                            is_open = recv_monitor_message(monitor)["event"] != zmq.EVENT_DISCONNECTED
                        if is_open and worker.worker_state == runners.STATE_INIT:
                            worker.last_heartbeat_timestamp = time.time()
                        gevent.sleep(runners.HEARTBEAT_INTERVAL)
                finally:
                    if not socket.closed:  # an event without a reader would block ZeroMQ's thread
                        socket.disable_monitor()

    worker.greenlet.spawn(watch)

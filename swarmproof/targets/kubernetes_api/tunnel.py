"""This machine's end of the tunnel into a pod: that of the relay, or of a worker."""

import json
import threading
from collections.abc import Callable, Sequence
from typing import Final

from swarmproof.targets.kubernetes_api.channel import STDERR, STDOUT, Channel
from swarmproof.targets.kubernetes_api.errors import ApiUnreachable
from swarmproof.targets.kubernetes_api.multiplexer import WINDOW_BYTES
from swarmproof.targets.kubernetes_api.tunnel_loop import Handler, TunnelLoop

#: Enough for the end of a traceback.
_ERROR_BYTES: Final = 2000


class Tunnel:
    """`channel` leads to a Python that runs `remote_program.LOADER`. The callbacks come from the loop's thread.

    `on_end` is called once, after the last frame and before the connections are reset. It gets TimeoutError if the pod
    was silent for `silence_s`, ValueError for output that is no frame, any other failure, or None if the stream ended.
    """

    def __init__(
        self,
        channel: Channel,
        handle: Handler,
        on_end: Callable[[Exception | None], None],
        *,
        heartbeat_s: float,
        silence_s: float,
        window_bytes: int = WINDOW_BYTES,
    ) -> None:
        self._channel, self._on_end = channel, on_end
        self.loop = TunnelLoop(self._write, handle, heartbeat_s, window_bytes)
        #: The end of the program's error output.
        self.errors = b""
        self._failure: Exception | None = None
        channel.set_timeout(silence_s)

    def start(self, sources: Sequence[tuple[str, str]]) -> None:
        """Send the program, which must answer with a frame before anything else is sent."""
        threading.Thread(target=self._run, args=(sources,), name="tunnel", daemon=True).start()

    def close(self) -> None:
        """The program in the pod then exits."""
        self.loop.stop()
        self._channel.close()

    def _write(self, data: bytes) -> None:
        try:
            self._channel.send(data)
        except ApiUnreachable as error:
            self._failure = self._failure or error
            self._channel.close()  # a part of a frame may have been sent; the reader then stops the loop

    def _read(self) -> None:
        try:
            while message := self._channel.receive():
                stream, data = message
                if stream == STDOUT:
                    self.loop.receive(data)
                elif stream == STDERR:
                    self.errors = (self.errors + data)[-_ERROR_BYTES:]
        except TimeoutError as error:
            self._failure = error
        finally:
            self.close()

    def _run(self, sources: Sequence[tuple[str, str]]) -> None:
        try:
            threading.Thread(target=self._read, name="tunnel reader", daemon=True).start()
            self._write(json.dumps(sources).encode() + b"\n")
            self.loop.run()
        except Exception as error:  # whatever it is, it must not pass for the application's failure
            self._failure = error
        finally:
            self.close()
            self._on_end(self._failure)
            self.loop.close()

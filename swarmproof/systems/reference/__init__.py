"""The reference servers."""

from functools import partial
from pathlib import Path

from swarmproof.targets.stores.systems import CLOCK, FRAMES, Scheme, System

_server = partial(
    System,
    table=f"{__name__}.config:ServerTable",
    capabilities={CLOCK},
    plans=Path(__file__).with_name("plans"),
    limits_connections=True,
    is_standalone=True,
)
_ECHO = ("websocket_echo", "mixed:echo-host", "hostile:echo-host")

ENVELOPE = _server(
    protocol="envelope",
    capabilities={CLOCK, FRAMES},
    scenarios=("envelope", "mixed:envelope-host", "hostile:envelope-host"),
    starts_by_default=True,
)
F00D = _server(
    table=f"{__name__}.config:F00DTable",
    protocol="f00d",
    capabilities={CLOCK, "modes"},
    scenarios=("f00d", "mixed:f00d-host", "hostile:f00d-host"),
    starts_by_default=True,
)
STRUCTURES = _server(schemes=(Scheme("structures", f"{__name__}.structures:StructuresStore", 9600),), rank=4)
WEBSOCKET_ECHO = _server(protocol="websocket", scenarios=_ECHO, starts_by_default=True)
WEBSOCKET_LOAD = _server(protocol="websocket", scenarios=_ECHO, rank=1)
WEBSOCKET_RPC = _server(
    protocol="rpc",
    capabilities={CLOCK, "rpc errors"},
    scenarios=("websocket_rpc", "mixed:rpc-host"),
    starts_by_default=True,
)
WEBSOCKET_TOOLS = _server(protocol="tools", scenarios=("websocket_tools",))
WEBSOCKET_PERFORMANCE = _server(protocol="websocket", scenarios=("websocket_performance",))
WEBSOCKET_SECURITY = _server(protocol="websocket", scenarios=("websocket_security",))

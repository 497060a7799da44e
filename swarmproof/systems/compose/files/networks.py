"""The settings that the run's networks take over, so that none is more open than the one it replaces."""

from collections.abc import Iterator
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from swarmproof.systems.compose.cli import Model, literal
from swarmproof.systems.compose.engine import EngineError, find_engine
from swarmproof.systems.compose.files.refusal import Refusal

#: The bridge driver ignores options without it.
_PREFIX: Final = "com.docker.network."
_KEPT: Final = (
    *("driver.mtu", "container_iface_prefix", "host_ipv4"),
    *("bridge.enable_icc", "bridge.enable_ip_masquerade", "bridge.inhibit_ipv4"),
)
#: Its other values are the default, or open the containers to other machines.
_ISOLATED: Final = ("bridge.gateway_mode_ipv4", "isolated")
#: They identify the real network, open it further, or do not apply to IPv4 with ports on loopback.
_DROPPED: Final = (
    *("bridge.name", "bridge.default_bridge", "driver.overlay.vxlanid_list"),
    *("bridge.trusted_host_interfaces", "bridge.gateway_mode_ipv4"),
    *("bridge.host_binding_ipv4", "bridge.gateway_mode_ipv6", "host_ipv6", "enable_ipv4", "enable_ipv6"),
)


def with_external_settings(model: Model) -> Model:
    """Add the restrictions of external networks, which only the engine knows. Errors: ValueError."""
    networks = dict(model.get("networks", {}))
    for name, entry in networks.items():
        if entry and entry.get("external") and (found := _inspect(literal(entry.get("name", name)))):
            is_internal = bool(found["Internal"] or entry.get("internal"))
            networks[name] = entry | {"internal": is_internal, "driver_opts": found["Options"] or {}}
    return model | {"networks": networks}


def refusals(model: Model) -> Iterator[Refusal]:
    for name, entry in model.get("networks", {}).items():
        for option in _options(entry or {}):
            if option not in (*_KEPT, *_DROPPED):
                at = f"networks.{name}.driver_opts ({_PREFIX}{option})"
                yield Refusal(f"{at} is not supported, and may be a restriction")


def settings_for_copy(entry: Model) -> Model:
    kept = {_PREFIX + key: value for key, value in _options(entry).items() if key in _KEPT or (key, value) == _ISOLATED}
    return {key: entry[key] for key in ("enable_ipv4", "internal") if key in entry} | {"driver_opts": kept}


def _options(entry: Model) -> dict[str, str]:
    given = entry.get("driver_opts", {})
    return {key.removeprefix(_PREFIX): value for key, value in given.items() if key.startswith(_PREFIX)}


def _inspect(network: str) -> Model | None:
    """None if it does not exist, or without an engine: a plan can be checked without one."""
    try:
        return dict(find_engine().call("GET", f"/networks/{quote(network, safe='')}"))
    except EngineError as error:
        if error.status in (0, HTTPStatus.NOT_FOUND) and not isinstance(error.__cause__, TimeoutError):
            return None
        raise ValueError(f"cannot read the settings of the external network {network}: {error}") from error

"""Which settings of the Compose specification are safe beside the user's real stack. An unlisted key is refused.

An unknown key might share something with the real stack, so a list of forbidden keys would not be enough.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from swarmproof.systems.compose.cli import Model
from swarmproof.systems.compose.files.refusal import Refusal


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


#: They affect only the service's own containers.
_KEPT: Final = _words(
    """attach blkio_config cap_drop command configs cpu_count cpu_percent cpu_period cpu_quota cpu_shares cpus cpuset
    dns dns_opt dns_search domainname entrypoint env_file environment expose extra_hosts group_add healthcheck hostname
    init isolation links mac_address mem_limit mem_reservation mem_swappiness memswap_limit oom_score_adj pids_limit
    platform read_only secrets shm_size stdin_open stop_grace_period stop_signal storage_opt sysctls tmpfs tty ulimits
    user working_dir"""
)
#: Labels would make a running proxy, such as Traefik, send real traffic to the run's containers.
DROPPED: Final = _words(
    """annotations cgroup_parent container_name develop extends label_file labels logging oom_kill_disable profiles
    pull_policy pull_refresh_after restart scale"""
)
_REWRITTEN: Final = _words("build depends_on deploy image networks ports volumes")
_BUILD_KEPT: Final = _words(
    """additional_contexts args cache_from context dockerfile dockerfile_inline extra_hosts isolation no_cache
    no_cache_filter platforms provenance sbom secrets shm_size ssh target ulimits"""
)
BUILD_DROPPED: Final = _words("cache_to labels pull tags")
_DEPLOY: Final = _words(
    "endpoint_mode labels mode placement replicas resources restart_policy rollback_config update_config"
)
_ENDPOINT: Final = _words("aliases gw_priority interface_name link_local_ips mac_address priority")
_HOOK: Final = _words("command environment user working_dir")
_TOP: Final = _words("configs name networks secrets services version volumes")
_SECTIONS: Final = {
    "networks": _words("attachable driver_opts enable_ipv4 enable_ipv6 external internal ipam labels name"),
    "volumes": _words("driver driver_opts external labels name"),
    "secrets": _words("environment file labels name"),
    "configs": _words("content environment file labels name"),
}
#: Docker's default capabilities, and those that stay within the container's namespaces and limits.
_CAPABILITIES: Final = _words(
    """AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID IPC_LOCK KILL MKNOD NET_ADMIN NET_BIND_SERVICE NET_RAW SETFCAP
    SETGID SETPCAP SETUID SYS_CHROOT SYS_NICE SYS_PTRACE SYS_RESOURCE"""
)

_Rules = Mapping[str, Callable[[str], bool]]
#: Keys that are safe with some values.
_VALUES: Final[_Rules] = {
    "cap_add": lambda value: value.upper().removeprefix("CAP_") in _CAPABILITIES,
    "cgroup": lambda value: value == "private",
    "ipc": lambda value: value in ("none", "private", "shareable") or value.startswith("service:"),
    "network_mode": lambda value: value == "none" or value.startswith("service:"),
    "pid": lambda value: value.startswith("service:"),
    "runtime": lambda value: value in ("crun", "runc", "runsc"),
    "security_opt": lambda value: value.startswith("no-new-privileges"),
    "volumes_from": lambda value: not value.startswith("container:"),
}
_REASONS: Final = {
    "gives access to this machine": _words(
        "cap_add device_cgroup_rules devices entitlements gpus privileged runtime security_opt use_api_socket"
    ),
    "is shared with what runs outside the project": _words(
        "cgroup driver external external_links ipc network network_mode pid userns_mode uts volumes_from"
    ),
    "needs the subnet of the real stack": _words("ipv4_address ipv6_address"),
}


def refusals(model: Model) -> Iterator[Refusal]:
    """Each setting that cannot be isolated, with its path in the file. Mounts are checked in `mounts`."""
    yield from map(Refusal, _check("", model, _TOP))
    for section, keys in _SECTIONS.items():
        rules: _Rules = {"driver": lambda value: value in ("bridge", "overlay")} if section == "networks" else {}
        for name, entry in model.get(section, {}).items():
            yield from map(Refusal, _check(f"{section}.{name}.", entry, keys, rules))
    for name, service in model.get("services", {}).items():
        yield from (Refusal(text, name) for text in _check_service(name, service))


def _check_service(name: str, service: Model) -> Iterator[str]:
    at, deploy = f"services.{name}.", service.get("deploy") or {}
    yield from _check(at, service, _KEPT | DROPPED | _REWRITTEN | {"post_start", "pre_stop"}, _VALUES)
    yield from build_refusals(name, service)
    yield from _check(f"{at}deploy.", deploy, _DEPLOY)
    for kind, resources in deploy.get("resources", {}).items():
        yield from _check(f"{at}deploy.resources.{kind}.", resources, _words("cpus memory pids"))
    for network, endpoint in service.get("networks", {}).items():
        yield from _check(f"{at}networks.{network}.", endpoint, _ENDPOINT)
    for key in ("post_start", "pre_stop"):
        for hook in service.get(key, ()):
            yield from _check(f"{at}{key}.", hook, _HOOK)


def build_refusals(name: str, service: Model) -> Iterator[str]:
    rules = {"network": lambda value: value in ("default", "none")}
    return _check(f"services.{name}.build.", service.get("build"), _BUILD_KEPT | BUILD_DROPPED, rules)


def _check(at: str, entry: Any, allowed: frozenset[str], rules: _Rules | None = None) -> Iterator[str]:
    for key, value in (entry or {}).items():
        if key in allowed or key.startswith("x-") or not value:
            continue
        reason = next((text for text, keys in _REASONS.items() if key in keys), "is not supported")
        if rules and key in rules:
            values = value if isinstance(value, list) else [value]
            yield from (f"{at}{key} ({one}) {reason}" for one in values if not rules[key](str(one)))
        else:
            yield f"{at}{key} {reason}"

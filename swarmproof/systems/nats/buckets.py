"""The NATS buckets that swarmproof creates, finds again and removes. Other buckets only lend their settings.

A bucket's description marks it as ours and holds the run's note, because a key could expire or find the bucket full.
"""

from typing import Any, Final

from swarmproof.systems.nats.connection import NatsSession

BUCKET: Final = "swarmproof"
LABEL: Final = "swarmproof:"
# Not `republish`, `mirror`, `sources` or `subject_transform`: they would connect our bucket to the owner's data.
_COPIED: Final = (
    *("num_replicas", "storage", "placement", "compression", "persist_mode", "allow_direct", "discard"),
    *("max_age", "max_bytes", "max_msgs", "max_msg_size", "max_msgs_per_subject", "duplicate_window"),
)
# A size limit reserves that much on each server, and an account's quota can exceed what the servers have.
MAX_RESERVED_BYTES: Final = 256 * 1024 * 1024
# The answer of a server without a cluster to a request for replicas.
_NO_REPLICAS_HERE: Final = 10074


def bucket_name(mark: str, template: str = "") -> str:
    """The bucket that the users write to."""
    if mark:
        return f"{BUCKET}-{mark}"
    return BUCKET if template in ("", BUCKET) else f"{BUCKET}-like-{template}"


def limit_warnings(config: dict[str, Any]) -> list[str]:
    """The settings of a stream that make it drop or refuse writes."""
    warnings = []
    if config.get("max_age"):
        warnings.append(
            f"keys expire after {config['max_age'] / 1e9:g} s (the bucket's TTL); expired writes count as lost"
        )
    effect = "writes are refused" if config["discard"] == "new" else "old keys are evicted, and count as lost"
    for setting, unit in (("max_bytes", "bytes"), ("max_msgs", "messages")):
        if config.get(setting, 0) > 0:
            warnings.append(f"the run's bucket is limited to {config[setting]} {unit} ({setting}); then {effect}")
    if config.get("max_msg_size", 0) > 0:
        warnings.append(f"values above {config['max_msg_size']} bytes are refused (max_msg_size)")
    if config["storage"] == "memory":
        warnings.append("the bucket is kept in memory; it is lost when all its servers restart")
    return warnings


class Buckets:
    """The buckets of one account."""

    def __init__(self, session: NatsSession) -> None:
        self._api = session.api

    async def info(self, name: str) -> dict[str, Any] | None:
        """The configuration and state of a bucket's stream; None if there is no such bucket."""
        from nats.js.errors import NotFoundError

        try:
            return await self._api(f"STREAM.INFO.KV_{name}")
        except NotFoundError:
            return None

    async def config(self, name: str, template: dict[str, Any] | None, replicas: int) -> dict[str, Any]:
        """The configuration of a new bucket. `template`: the `info` of the bucket whose settings it gets."""
        config = {
            "name": f"KV_{name}",
            "description": LABEL,
            "subjects": [f"$KV.{name}.>"],
            "num_replicas": replicas,
            "storage": "file",
            "discard": "new",
            "max_msgs_per_subject": 1,
            "allow_direct": True,
            "allow_rollup_hdrs": True,
            "deny_delete": True,
        }
        if template is not None:
            config |= {key: value for key, value in template["config"].items() if key in _COPIED}
        try:
            account = await self._api("INFO")
        except PermissionError:
            return config
        allowed = [int(tier.removeprefix("R")) for tier in account.get("tiers", ())]
        if template is None and allowed and replicas not in allowed:
            config["num_replicas"] = max(allowed)
        return config | _size_limit(config, account)

    async def create(self, name: str, template: str, replicas: int) -> None:
        """Create the bucket unless it exists; without replicas where the server is alone."""
        from nats.js.errors import APIError

        if await self.info(name) is not None:
            return
        config = await self.config(name, await self.info(template) if template else None, replicas)
        try:
            await self._api(f"STREAM.CREATE.KV_{name}", config)
        except APIError as error:
            if error.err_code != _NO_REPLICAS_HERE:
                raise
            await self._api(f"STREAM.CREATE.KV_{name}", config | {"num_replicas": 1})

    async def set_note(self, name: str, note: str) -> bool:
        """Returns whether it is the bucket's first note."""
        found = await self.info(name)
        if found is None or not is_ours(found):
            raise LookupError(f"the bucket {name} is gone, or was not created by swarmproof")
        await self._api(f"STREAM.UPDATE.KV_{name}", found["config"] | {"description": LABEL + note})
        return bool(found["config"]["description"] == LABEL)

    async def notes(self) -> dict[str, str]:
        """The note of each run's bucket, by mark."""
        streams: list[str] = []
        while True:
            page = await self._api("STREAM.NAMES", {"offset": len(streams)})
            streams += page["streams"] or ()
            if not page["streams"] or len(streams) >= page["total"]:
                break
        prefix = f"KV_{BUCKET}-"
        marks = [stream.removeprefix(prefix) for stream in streams if stream.startswith(prefix)]
        return {
            mark: found["config"]["description"].removeprefix(LABEL)
            for mark in marks
            if (found := await self.info(bucket_name(mark))) and is_ours(found)
        }

    async def delete(self, name: str) -> bool:
        """Delete the bucket unless it is someone else's; returns whether there was one to delete."""
        from nats.js.errors import NotFoundError

        found = await self.info(name)
        if found is not None and not is_ours(found):
            return False
        try:
            await self._api(f"STREAM.DELETE.KV_{name}")
        except NotFoundError:
            return False
        return True


def _size_limit(config: dict[str, Any], account: dict[str, Any]) -> dict[str, int]:
    """At most half of the account's free quota: a full account refuses the owner's writes, too."""
    replicas = config["num_replicas"]
    account = account.get("tiers", {}).get(f"R{replicas}", account)
    kind = "memory" if config["storage"] == "memory" else "storage"
    limits = account["limits"]
    caps = [cap] if (cap := limits.get(f"{kind}_max_stream_bytes", 0)) > 0 else []
    if limits[f"max_{kind}"] > 0:
        reserved = account.get(f"reserved_{kind}", 0)
        if reserved >= 2**63:  # NATS 2.10 adds -1 for each unlimited stream to an unsigned number
            reserved = 0
        free = limits[f"max_{kind}"] - max(account[kind], reserved)
        caps.append(max(1, free // 2 // replicas))
    if not caps and not limits.get("max_bytes_required"):
        return {}
    return {"max_bytes": min([*caps, max(config.get("max_bytes", 0), 0) or MAX_RESERVED_BYTES])}


def is_ours(info: dict[str, Any]) -> bool:
    """Whether swarmproof created this bucket."""
    return str(info["config"].get("description", "")).startswith(LABEL)

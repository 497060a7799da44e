"""A service that the run does not start. It has no members, so nothing probes, samples, signals or stops it."""

from collections.abc import Mapping, Sequence

from swarmproof.core.redaction import redact, remember
from swarmproof.core.redaction.urls import remember_url_path
from swarmproof.systems.external.url import ServiceUrl
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, Member, MemberRow, Target
from swarmproof.targets.network.link_names import CLIENTS, link_name
from swarmproof.targets.network.links import LinkControl, LinkPlan
from swarmproof.targets.network.outside import Outside, Reachability
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.sockets.ports import free_ports


class _LinkEnd(Member):
    """What a network fault selects in place of the service. Its process has no command and is never started."""

    is_external = True

    def __init__(self, name: str, context: Context) -> None:
        self.name = name
        self.process = context.node(NodeSpec(name, [], context.nodes_dir / name))

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        raise TargetError(f"{self.name} is external, and cannot be started")

    def answers(self) -> bool:
        return True


class ExternalTarget(Target):
    """`address` is its link's, without login and path. `port` is where the link listens; a free one by default."""

    kind = "external"
    _members = ()

    def __init__(self, name: str, url: ServiceUrl, context: Context, ca_file: str, port: int | None) -> None:
        if not isinstance(context.link_control, LinkControl):
            raise TargetError(f"the external target {name} needs the link proxy")
        self.name, self._url, self._control = name, url, context.link_control
        self._end = _LinkEnd(name, context)
        self._port = port or free_ports(1)[0]
        self._outside = Outside(url.uses_tls, ca_file, url.http_host, url.parts.path.rstrip("/"))
        public = url._replace(parts=url.parts._replace(netloc="", path="", query="", fragment=""))
        self.address = public.through(LOOPBACK, self._port)
        remember({"url": url.parts.geturl()})
        if url.is_http:  # elsewhere the path is the name of a database
            remember_url_path(url.through(LOOPBACK, self._port))

    @property
    def selectable_members(self) -> Sequence[Member]:
        return (self._end,)

    def references(self) -> Mapping[str, str]:
        return {**super().references(), "url": self._url.through(LOOPBACK, self._port)}

    def start(self) -> None:
        link = LinkPlan(link_name(CLIENTS, self.name), self._port, self._url.port, upstream_host=self._url.host)
        self._control.open(LOOPBACK, [link._replace(outside=self._outside)])

    def rows(self) -> list[MemberRow]:
        return [MemberRow(self.name, self.kind, self.address, None, "external")]

    def ready_line(self) -> str:
        return redact(f"{self.name} is external: {self.address} leads to {self._url.origin}")

    def reachability(self) -> Reachability:
        links = self._control.reachability(self.name)
        worst = max(links, key=lambda one: (one.has_last_failed, one.failed))
        return worst._replace(
            attempts=sum(one.attempts for one in links),
            failed=sum(one.failed for one in links),
            asked=sum(one.asked for one in links),
            answered=sum(one.answered for one in links),
            why_unanswered=next((one.why_unanswered for one in links if one.why_unanswered), ""),
        )

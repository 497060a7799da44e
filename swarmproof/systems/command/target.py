"""A command of the user's as a target: any program, in one or several instances."""

import os
import re
import shutil
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from swarmproof.core.redaction import redact
from swarmproof.systems.command.files import Template, private_folder, render
from swarmproof.systems.command.member import CommandMember
from swarmproof.systems.command.placeholders import Instance, data_folder, instance_names, passes_host, uses_own_port
from swarmproof.systems.command.readiness import connects, is_own_probe, parse_ready
from swarmproof.systems.command.rollout import CommandRollout
from swarmproof.systems.command.steps import STEP_WITHIN_S, run_steps
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, Member, MemberRow, Target
from swarmproof.targets.clocks import give_clocks, refuse_without_clocks
from swarmproof.targets.command_lines import split_words
from swarmproof.targets.disks import put_on_disks, settle_disks
from swarmproof.targets.network.link_names import CLIENTS, link_name
from swarmproof.targets.network.linked_hosts import through_links
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.references import Fields, Referable, expand
from swarmproof.targets.rollouts import Rollout, Site, Version
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.runtime.node import Node, NodeSpec
from swarmproof.targets.runtime.own_python import path_with_own_scripts
from swarmproof.targets.runtime.sockets.ports import free_ports


class CommandTarget(Target):
    """Any command. `host` is the address that the users get; by default the port, as http:// if it is asked so."""

    kind = "command"
    member_class: type[CommandMember] = CommandMember
    _members: Sequence[CommandMember]

    def __init__(
        self,
        command: str | Sequence[str],
        around: Context,
        *,
        name: str,
        ready: str = "tcp",
        port: int | None = None,
        host: str | None = None,
        env: Mapping[str, str] | None = None,
        cwd: Path | None = None,
        ready_within_s: float = READY_WITHIN_S,
        links: Collection[str] = (),
        data: str | None = None,
        instances: int | None = None,
        before: Sequence[Sequence[str]] = (),
        before_within_s: float = STEP_WITHIN_S,
        files: Sequence[Template] = (),
        other_texts: Sequence[str] = (),
    ) -> None:
        """With `links`, clients are given a link in front of the port, also where `host` spells it out.

        `data`: the folder that it writes to, seen from where it starts. `other_texts`: a subclass's, with placeholders.
        """
        self.name = name
        self.around = around
        self._link_control = around.link_control if CLIENTS in links else None
        try:
            words = split_words(command)
        except ValueError as error:
            raise TargetError(f"command = {command!r} is not a command line: {error}") from error
        if not words:
            raise TargetError(f"the command of target {name} is empty; give the program and its arguments")
        self._words, self._env = [with_home(word) for word in words], env or {}
        self._ready, self._ready_within_s, self._host, self.cwd = ready, ready_within_s, host, cwd
        self._before, self._before_within_s, self._files = before, before_within_s, files
        self._is_group = instances is not None
        self._is_extended = bool(instances or before or files)
        self._cancelled = threading.Event()
        texts = [*words, ready, *self._env.values(), *(word for step in before for word in step)]
        texts += [file.text for file in files]
        self._texts = texts = [*texts, *other_texts]
        self._has_host = self._is_extended or around.hub is not None or passes_host(texts)
        is_given_port = port is not None or self._is_given_port()
        self._has_port = is_given_port or is_own_probe(name, ready)

        def instance(number: int, member: str) -> Instance:
            known = {"n": str(number), "name": member} if self._is_extended else {}
            known |= {"host": LOOPBACK} if self._has_host else {}
            own_port = port
            if self._has_port and not is_given_port:  # the program chooses its port, and `ready` says which
                own_port = getattr(parse_ready(expand(ready, {}, {**known, f"{name}.host": LOOPBACK}), 0), "port", None)
            own_port = own_port or free_ports(1)[0]
            client_port = own_port if self._link_control is None else free_ports(1)[0]
            folder = data_folder(member, data and expand(data, {}, known), texts, around.nodes_dir, cwd)
            rendered = private_folder() if files else None
            return Instance(number, member, own_port, client_port, folder, rendered, around.host_of(member))

        self._instances = [instance(*one) for one in enumerate(self._names(instances), 1)]
        self.resolve({})
        if around.clock:
            program = self._members[0].process.command[0]
            program = str((cwd or Path()) / program) if os.sep in program else program
            refuse_without_clocks(name, self.kind, shutil.which(program, path=path_with_own_scripts()) or program)

    def resolve(self, targets: Mapping[str, Referable]) -> None:
        # A command's references to itself bypass the proxy: they say where to listen.
        self._targets = {**targets, self.name: Fields(self._fields(targets, linked=False))}
        self._references = self._fields(targets, linked=True)
        self._members = [self._member(one, are_others_known=bool(targets)) for one in self._instances]
        self.address = self._address()

    def references(self) -> Mapping[str, str]:
        return self._references

    @property
    def links(self) -> Mapping[int, int]:
        return {one.port: one.client_port for one in self._instances} if self._link_control is not None else {}

    def rows(self) -> list[MemberRow]:
        return [row._replace(address=redact(self._url_of(row.name))) for row in super().rows()]

    def ready_line(self) -> str:
        """The default tcp:// is left out: it only means that the protocol is unknown, but reads like a host to use."""
        line = super().ready_line()
        return line if self._host else line.replace("tcp://", "", 1)

    def start(self) -> None:
        self._cancelled.clear()
        for member in self._members:
            member.require_free_port()
        try:
            self._prepare()
            steps = [self._step("before", words) for words in self._before]
            run_steps(self.name, "before", steps, self._before_within_s, self._cancelled)
            self._start_members()
            settle_disks(self._members)
        except BaseException:
            self.stop()
            raise

    def cancel_start(self) -> None:
        self._cancelled.set()
        super().cancel_start()

    def stop(self) -> None:
        self.cancel_start()
        try:
            super().stop()
        finally:
            for originals in filter(None, (member.originals for member in self._members)):
                originals.discard_if_unused()
            for one in self._instances:
                if one.files:
                    self.around.guard.remove(one.files)

    def _rollout(self, members: Sequence[Member], version: Version, site: Site) -> Rollout | None:
        return CommandRollout(self, members, version, site) if version.changes or version.migration else None

    def _names(self, instances: int | None) -> list[str]:
        return instance_names(self.name, instances)

    def _is_given_port(self) -> bool:
        return uses_own_port(self.name, self._texts)

    def _address(self) -> str:
        first = self._instances[0]
        url, nodes = self._url_of(first.name), self._references.get("nodes", "")
        return url if nodes in url else url.replace(f"{first.client_host}:{first.client_port}", nodes)

    def _with_lists(self, text: str, one: Instance, quote: Callable[[str], str] = str) -> str:
        """Only a cluster has `{nodes}` and `{others}`."""
        return text

    def _prepare(self) -> None:
        around = self.around
        for one in self._instances:
            if one.data.is_new and one.data.path is not None:
                one.data.path.mkdir(parents=True, exist_ok=True)
            if one.files:
                files = [file._replace(text=self._with_lists(file.text, one)) for file in self._files]
                render(files, one.files, around.seen_by(one.name, self._targets), self._own(one), around.guard)
            if self._link_control is not None:
                link = LinkPlan(link_name(CLIENTS, one.name), one.client_port, one.port, upstream_host=one.host)
                self._link_control.open(LOOPBACK, [link])
        put_on_disks(self._members, around.disk, around.guard)
        for member in self._members:
            if member.originals is not None and member.disk is not None:
                member.originals.prepare()
        give_clocks(self._members, around.clock, around.guard)

    def _start_members(self) -> None:
        for member in self._members:
            if self._cancelled.is_set():
                raise TargetNotStarted(f"the start of {self.name} was cancelled")
            member.launch()
        if len(self._members) == 1:
            self._members[0].wait_until_ready()
            return
        pool = ThreadPoolExecutor(len(self._members))
        try:
            for waited in as_completed([pool.submit(member.wait_until_ready) for member in self._members]):
                waited.result()
        finally:
            pool.shutdown(wait=False)  # after a failure, the other waits end when `stop` ends their processes

    def _fields(self, targets: Mapping[str, Referable], *, linked: bool) -> dict[str, str]:
        """The values of references to it. Those of an instance have keys such as `app1.port`."""
        ports = {one.name: str(one.client_port if linked else one.port) for one in self._instances}
        hosts = {one.name: one.client_host if linked else one.host for one in self._instances}
        nodes = ",".join(f"{hosts[one.name]}:{ports[one.name]}" for one in self._instances)
        lists = {"nodes": nodes} if self._has_port else {}
        is_http = self._ready.startswith(("http:", f"{{{self.name}.url}}"))
        each = {}
        for one in self._instances:
            fields = {"host": hosts[one.name], "port": ports[one.name]}
            default = f"{'http' if is_http else 'tcp'}://{hosts[one.name]}:{{port}}" if self._has_port else ""
            known = {**targets, self.name: Fields(fields | lists)}
            url = one.relocated(expand(self._host or default, known, self._own(one) | fields), linked=linked)
            each[one.name] = {"url": through_links(url, self.links) if linked else url}
            each[one.name] |= fields if self._has_port or not linked else {}
        lists["urls"] = ",".join(fields["url"] for fields in each.values())
        named = {f"{name}.{field}": value for name, fields in each.items() for field, value in fields.items()}
        return (each[self._instances[0].name] if len(each) == 1 else {}) | lists | (named if self._is_group else {})

    def _url_of(self, member: str) -> str:
        return self._references[f"{member}.url" if self._is_group else "url"]

    def _own(self, one: Instance) -> dict[str, str]:
        return one.placeholders(extended=self._is_extended) | ({"host": one.host} if self._has_host else {})

    def _shared_ports(self, one: Instance) -> list[int]:
        return []

    def _expand(self, text: str, one: Instance) -> str:
        return expand(self._with_lists(text, one), self.around.seen_by(one.name, self._targets), self._own(one))

    def _environment(self, one: Instance) -> dict[str, str]:
        return {"PATH": path_with_own_scripts()} | {name: self._expand(text, one) for name, text in self._env.items()}

    def _member(self, one: Instance, *, are_others_known: bool) -> CommandMember:
        probes_itself = is_own_probe(self.name, self._ready)
        quote: Callable[[str], str] = str if connects(self._ready) else re.escape
        ready = expand(self._with_lists(self._ready, one, quote), self._targets, self._own(one), quote)
        if connects(ready) and not probes_itself and not are_others_known:
            ready = "tcp"  # a probe of another target cannot be parsed yet
        return self.member_class(
            one.name,
            [self._expand(word, one) for word in self._words],
            parse_ready(ready, one.port, one.host if probes_itself else LOOPBACK),
            self.around,
            env=self._environment(one),
            cwd=self.cwd,
            ready_within_s=self._ready_within_s,
            data=one.data.path,
            port=one.port if self._has_port else None,
            probes_itself=probes_itself,
            shared_ports=self._shared_ports(one),
        )

    def _step(self, key: str, words: Sequence[str]) -> Node:
        """It has the environment and the files of the first instance."""
        first, folder = self._instances[0], self.around.nodes_dir / self.name / key
        command = [self._expand(word, first) for word in words]
        name = f"the `{key}` command of {self.name}"
        return self.around.node(NodeSpec(name, command, folder, self._environment(first), self.cwd))

"""A new image, command or environment for a service. Compose replaces its containers, as `docker compose up` does."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from swarmproof.systems.compose.cli import Model
from swarmproof.systems.compose.container import Container, RestartPolicy
from swarmproof.systems.compose.engine import EngineError
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.targets.base import Member
from swarmproof.targets.rollouts import ByRestart, Site, Version

if TYPE_CHECKING:
    from swarmproof.systems.compose.stack import Stack

#: A migration's container must not receive the service's traffic, nor run its hooks.
_NOT_FOR_MIGRATIONS: Final = ("ports", "post_start", "pre_stop", "mac_address")
_CPU_LIMITS: Final = ("NanoCpus", "CpuQuota")


class ComposeRollout(ByRestart):
    def __init__(self, stack: Stack, members: Sequence[Member], version: Version, site: Site) -> None:
        super().__init__(version, site)
        self._stack, self._project, self._engine = stack, stack.compose, stack.engine
        self._members = members
        self._expanded = version.expanded(site.targets)
        self._old = {member: self._project.entry_of(_service_of(member)) for member in members}

    def prepare(self) -> None:
        for line in self._project.provide_image(_service_of(self._members[0]), self.version.image):
            self._stack.around.say(line)

    def is_change(self) -> bool:
        return not all(map(self.runs_new, self._members))

    def runs_new(self, member: Member) -> bool:
        """The engine is asked, because another tag may name the same image, and an image has defaults."""
        new, found = self._expanded, _container_of(member).inspect()
        return (
            (not new.image or found["Image"] == self._engine.call("GET", f"/images/{new.image}/json")["Id"])
            and (not new.command or found["Config"]["Cmd"] == list(new.command))
            and {f"{name}={value}" for name, value in new.env.items()} <= set(found["Config"]["Env"] or ())
        )

    def install(self, member: Member, *, is_new: bool) -> None:
        container, service = _container_of(member), _service_of(member)
        container.halt()
        before = container.inspect()
        entry = self._changed(self._old[member]) if is_new else self._old[member]
        self._adopt(container, service, entry)
        after = container.inspect()
        # A `cpu-limit` fault may be active.
        limits = {key: before["HostConfig"][key] for key in _CPU_LIMITS if before["HostConfig"].get(key)}
        if any(after["HostConfig"].get(key) != value for key, value in limits.items()):
            self._engine.call("POST", f"/containers/{container.id}/update", limits)
        for volume in _volumes(before) - _volumes(after):  # of the old image alone, so a rollback finds it empty
            with suppress(EngineError):
                self._engine.call("DELETE", f"/volumes/{volume}")

    def migrate(self, give_up: Callable[[], bool]) -> None:
        """In a container of the new version, as with `docker compose run`."""
        if self.version.migrates_locally:
            super().migrate(give_up)
            return
        new = self._changed(self._old[self._members[0]])
        entry = {key: value for key, value in new.items() if key not in _NOT_FOR_MIGRATIONS}
        entry |= {"healthcheck": {"disable": True}}
        entry |= {"networks": dict.fromkeys(entry["networks"])} if "networks" in entry else {}
        service = f"swarmproof-{self.site.directory.name}"
        for words in self._expanded.migration:
            step = Container("the migration", self._engine, self.site.directory, RestartPolicy())
            try:
                self._adopt(step, service, entry | {"command": list(map(_escaped, words))})
                self._run_step(step, words, give_up)
            finally:
                self._project.forget(service)
                with suppress(EngineError):  # it has the project's labels, so it is removed at the end in any case
                    self._engine.call("DELETE", f"/containers/{step.id or 'none'}", force=True, v=True)

    def _adopt(self, container: Container, service: str, entry: Model) -> None:
        container.adopt(self._project.recreate(service, entry))
        container.first_start = partial(self._project.start, [service])

    def _changed(self, entry: Model) -> Model:
        new = self._expanded
        changed = {key: value for key, value in entry.items() if key != "build"}
        changed["environment"] = (entry.get("environment") or {}) | {
            name: _escaped(value) for name, value in new.env.items()
        }
        changed |= {"command": list(map(_escaped, new.command))} if new.command else {}
        return changed | ({"image": new.image} if new.image else {})


def _escaped(text: str) -> str:
    """Compose reads `$` as the start of a variable."""
    return text.replace("$", "$$")


def _volumes(found: dict[str, Any]) -> set[str]:
    return {mount["Name"] for mount in found["Mounts"] if mount["Type"] == "volume"}


def _container_of(member: Member) -> Container:
    assert isinstance(member, ContainerMember)
    return member.process


def _service_of(member: Member) -> str:
    assert isinstance(member, ContainerMember)
    return member.service.instances[member.name]

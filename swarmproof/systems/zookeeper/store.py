"""ZooKeeper, through kazoo: one session at one server; keys are nodes below /swarmproof.

On a cluster that we did not start they are below /swarmproof-<mark>, whose data is the run's note. The path of the URL
is a chroot.

A deleted key is a node without data. If the node went, the next one would count its versions from 0 again, and a write
under the condition that nobody wrote in between would pass although somebody did.

Any server takes writes, which the leader puts in order, and answers reads from what it has itself. With `sync_reads` it
first catches up with the leader.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, ClassVar, Final
from urllib.parse import quote

from swarmproof.records.steps import tracked
from swarmproof.systems.zookeeper.connection import (
    close_session,
    open_session,
    server_status,
)
from swarmproof.targets.stores.answering import Withheld
from swarmproof.targets.stores.store import Node, Preflight, Standing, Store

ROOT: Final = "/swarmproof"
# The data of a root that we created begins with it.
LABEL: Final = b"swarmproof:"
# Deletes in one transaction, which must stay below the server's limit of 1 MB.
DELETE_BATCH: Final = 200
_IMPOSSIBLE_VERSION: Final = 2**31 - 1
# An append is a read and a write under the condition that nobody wrote in between.
ATTEMPTS: Final = 20
# The upper half of a change's number counts the leaders.
EPOCH_BITS: Final = 32

_NO_QUORUM: Final = "not currently serving requests"
_MODE: Final = re.compile(r"^Mode: (\w+)$", re.MULTILINE)
_ZXID: Final = re.compile(r"^Zxid: 0x([0-9a-f]+)$", re.MULTILINE)


class ZooKeeperStore(Store):
    """One session at one server."""

    #: Whether a server catches up with the leader before it answers a read.
    sync_reads: bool = False
    #: "leader": all requests go to the server that says that it leads.
    reads: str = "anywhere"
    load_options: ClassVar[tuple[str, ...]] = ("sync_reads", "reads")
    has_async_replicas = True
    url_parameters = ("tls_hostname",)
    supports_tls = True

    _timeout_s: float | None = None
    _chroot = ""

    @classmethod
    def check_url(cls, node: Node) -> None:
        if bool(node.user) != bool(node.password) or ":" in node.user:
            raise ValueError("a digest login needs a user without a colon, and a password")
        if "tls_hostname" in node.parameters and not (node.tls and node.parameters["tls_hostname"]):
            raise ValueError("the parameter tls_hostname needs zookeeper+tls:// and a host name")
        parts = _chroot(node).split("/")[1:]
        if {"", ".", ".."} & set(parts) or parts[:1] == ["zookeeper"] or not node.database.isprintable():
            raise ValueError("the chroot must be a path without empty or relative parts, outside /zookeeper")

    def connect(self, node: Node) -> Any:
        self._timeout_s = node.timeout_s
        self._node = node
        self._chroot = _chroot(node)
        return open_session(node)

    def disconnect(self) -> None:
        close_session(self.connection)

    def prepare(self) -> None:
        from kazoo.exceptions import NodeExistsError

        with self._needing("CREATE"), suppress(NodeExistsError):
            if self._ask("exists", self._root) is None:
                self._create(self._root, LABEL)

    def preflight(self) -> Preflight:
        from kazoo.exceptions import BadVersionError, NoAuthError, NoNodeError

        with self._needing("READ"):
            self._ask("sync", self._parent)
            self._ask("get", self._parent)
        if self._ask("exists", self._root) is not None and self._note(self._root) is None:
            raise FileExistsError(f"the znode {self._root} exists, and was not created by swarmproof")
        warnings = list(self._quotas())
        try:
            with suppress(NoNodeError, BadVersionError):  # the server checks the permission first
                self._ask("delete", self._root, _IMPOSSIBLE_VERSION)
        except NoAuthError:
            warnings.append(f"the znode {self._root} will stay: the login has no DELETE permission on {self._parent}")
        mode = None
        with suppress(OSError):  # a proxy may pass sessions only
            mode = _MODE.search(server_status(self._node))
        return Preflight([f"znode {self._root} and its children"], warnings, mode[1] if mode else "server")

    def register_run(self, mark: str, note: str) -> None:
        self._ask("set", self._root_of(mark), LABEL + note.encode())

    def list_runs(self) -> dict[str, bytes]:
        with self._needing("READ"):
            self._ask("sync", self._parent)
            names = self._ask("get_children", self._parent)
        prefix = f"{ROOT[1:]}-"
        marks = [name.removeprefix(prefix) for name in names if name.startswith(prefix)]
        return {mark: note for mark in marks if (note := self._note(self._root_of(mark))) is not None}

    def remove_run(self, mark: str) -> list[str]:
        root = self._root_of(mark)
        self._ask("sync", root)
        if self._note(root) is None:
            return []
        children = self._ask("get_children", root)
        for start in tracked("removing the run's znodes", range(0, len(children), DELETE_BATCH)):
            batch = self.connection.transaction()
            for child in children[start : start + DELETE_BATCH]:
                batch.delete(f"{root}/{child}")
            batch.commit_async().get(timeout=self._timeout_s)  # if it is rolled back, deleting the root fails
        with self._needing("DELETE"):
            self._ask("delete", root)
        return [f"znode {root} with {len(children)} children"]

    def get(self, key: str) -> bytes | None:
        from kazoo.exceptions import NoNodeError

        if self.sync_reads:
            self._ask("sync", self._root)
        try:
            value: bytes | None = self._ask("get", self._path(key))[0]
        except NoNodeError:
            return None
        return value

    def put(self, key: str, value: str) -> None:
        self._change(key, lambda before: value.encode())

    def append(self, key: str, value: str) -> None:
        self._change(key, lambda before: (before or b"") + value.encode())

    def cas(self, key: str, expect: str | None, value: str) -> bool:
        wanted = expect.encode() if expect is not None else None
        return self._change(key, lambda before: value.encode() if before == wanted else None)

    def delete(self, key: str) -> None:
        from kazoo.exceptions import NoNodeError

        with suppress(NoNodeError):
            self._ask("set", self._path(key), None)

    def is_refusal(self, error: BaseException) -> bool:
        from kazoo import exceptions

        return isinstance(
            error,
            exceptions.BadVersionError
            | exceptions.NodeExistsError
            | exceptions.NoNodeError
            | exceptions.NoAuthError
            | exceptions.QuotaExceededError,
        )

    def standing(self) -> Standing | None:
        """Only for reads at the leader. Otherwise clients write at any server, as applications do."""
        if self.reads != "leader":
            return None
        status = ""
        with suppress(ConnectionResetError):  # a proxy may pass sessions only
            status = server_status(self._node)
        if not _MODE.search(status) and _NO_QUORUM not in status:
            raise ConnectionError("srvr did not tell who leads; if that command is disabled, add -o reads=anywhere")
        return _parse_standing(status)

    def _change(self, key: str, new: Callable[[bytes | None], bytes | None]) -> bool:
        """Write what `new` makes of the value, if nobody wrote in between; False when that is None."""
        from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

        path = self._path(key)
        for attempt in range(ATTEMPTS):
            if attempt:
                self._ask("sync", self._root)  # this server was behind
            try:
                before, found = self._ask("get", path)
            except NoNodeError:
                before, found = None, None
            value = new(before)
            if value is None:
                return False
            try:
                if found is None:
                    self._create(path, value)
                else:
                    self._ask("set", path, value, found.version)
            except BadVersionError, NodeExistsError, NoNodeError:
                continue
            return True
        raise BadVersionError(f"the write to {key} conflicted with other writers {ATTEMPTS} times")

    @property
    def _parent(self) -> str:
        return self._chroot or "/"

    @property
    def _root(self) -> str:
        return self._root_of(self.run_mark)

    def _root_of(self, mark: str) -> str:
        return self._chroot + (f"{ROOT}-{mark}" if mark else ROOT)

    def _path(self, key: str) -> str:
        return f"{self._root}/{quote(key, safe='')}"

    def _create(self, path: str, value: bytes) -> None:
        """ACLs are not inherited. Without a login, a run's znodes are for those who may create them in the chroot."""
        from kazoo.security import ACL, Permissions

        if self.run_mark and self.connection.default_acl is None:
            acls = self._ask("get_acls", self._parent)[0]
            creators = [acl.id for acl in acls if acl.perms & Permissions.CREATE]
            self.connection.default_acl = [ACL(Permissions.ALL, creator) for creator in creators]
        self._ask("create", path, value)

    def _note(self, root: str) -> bytes | None:
        """None unless swarmproof created this znode, and this login may read it."""
        from kazoo.exceptions import NoAuthError, NoNodeError

        try:
            data: bytes = self._ask("get", root)[0] or b""
        except NoNodeError, NoAuthError:
            return None
        return data.removeprefix(LABEL) if data.startswith(LABEL) else None

    def _quotas(self) -> Iterator[str]:
        from kazoo.exceptions import NoAuthError, NoNodeError

        path = self._chroot
        while path:
            with suppress(NoNodeError, NoAuthError):
                limits = self._ask("get", f"/zookeeper/quota{path}/zookeeper_limits")[0] or b""
                if re.search(rb"HardLimit=\d", limits):
                    raise Withheld(
                        f"{path} has a hard quota, at which your other writes would be refused; "
                        "use a chroot outside it, or give --no-preflight"
                    )
                yield f"the run's znodes count towards the quota of {path} ({limits.decode(errors='replace')})"
            path = path.rpartition("/")[0]

    @contextmanager
    def _needing(self, permission: str) -> Iterator[None]:
        """Explains the errors of a request on the chroot: those of kazoo have no text."""
        from kazoo.exceptions import NoAuthError, NoNodeError

        try:
            yield
        except NoNodeError:
            raise FileNotFoundError(f"the chroot {self._parent} does not exist") from None
        except NoAuthError:
            raise PermissionError(
                f"no {permission} permission on {self._parent}; check the user, the password and the chroot in the URL"
            ) from None

    def _ask(self, operation: str, *arguments: Any) -> Any:
        """Errors: what kazoo raises, also when it takes longer than this client waits."""
        return getattr(self.connection, f"{operation}_async")(*arguments).get(timeout=self._timeout_s)


def standing_of(host: str, port: int, timeout_s: float) -> Standing:
    """What a server says of itself, without a session. Errors: OSError, also when it is in no quorum."""
    return _parse_standing(server_status(Node(0, host, port, timeout_s)))


def _parse_standing(text: str) -> Standing:
    mode, position = _MODE.search(text), _ZXID.search(text)
    if mode is None or position is None:
        raise ConnectionError(text.strip() or "no answer")
    place = int(position[1], 16)
    # Of a leader that has made no change yet: its followers have all there is, and do not know this number.
    is_new = place % (1 << EPOCH_BITS) == 0
    return Standing(mode[1] in ("leader", "standalone"), place >> EPOCH_BITS, 0 if is_new else place)


def _chroot(node: Node) -> str:
    return f"/{node.database}".rstrip("/")

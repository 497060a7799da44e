"""The user of the scenario `store_kv`."""

from collections.abc import Collection
from typing import Any

from locust.env import Environment

from swarmproof.client.base import BaseClient
from swarmproof.core.network.addresses import Host
from swarmproof.load import options
from swarmproof.load.options.mix import OPERATIONS
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.host import parse_host
from swarmproof.targets.stores.address import Login
from swarmproof.targets.stores.schemes import load_schemes, resolve_scheme, store_class
from swarmproof.targets.stores.store import Store
from swarmproof.targets.stores.systems import SYSTEMS
from swarmproof.targets.stores.url_check import check_url
from swarmproof.users.kv.raft import RaftKvUser, client_at
from swarmproof.users.store.asyncio_loop import on_asyncio_thread
from swarmproof.users.store.base import StoreBaseUser
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads import workload_methods


class SchemeStoreUser(StoreBaseUser):
    """A client of the registered store that the URL scheme of its host selects."""

    abstract = True

    @classmethod
    def address(cls, environment: Environment) -> tuple[Host, Login]:
        scheme, separator, _ = (environment.host or "").partition("://")
        known = (*load_schemes(), *RaftKvUser.schemes)
        if separator and resolve_scheme(scheme)[0] not in known:
            raise LocalProtocolError(
                f"there is no built-in store {scheme}://, only {', '.join(f'{one}://' for one in known)}; for another, "
                + "; ".join(["write a StoreUser", *SYSTEMS.problems()])
            )
        host, login = super().address(environment)
        if host.scheme != "kv":
            check_url(store_class(host.scheme), host, login)
        else:
            host = parse_host(environment.host or cls.host or "")  # refuses a login, a path and parameters
            if login.tls is not None:
                raise LocalProtocolError("kv:// has no TLS; leave out --tls-ca")
        return host, login

    @classmethod
    def operations_at(cls, target: Host) -> Collection[str]:
        return OPERATIONS if target.scheme in RaftKvUser.schemes else store_class(target.scheme).offered()

    @classmethod
    def methods_at(cls, target: Host) -> Collection[str]:
        return () if target.scheme in RaftKvUser.schemes else workload_methods(store_class(target.scheme))

    @classmethod
    def target(cls, environment: Environment) -> Host:
        target = super().target(environment)
        if conflict := options.option_conflict(target.scheme):
            raise LocalProtocolError(conflict)
        known = () if target.scheme in RaftKvUser.schemes else store_class(target.scheme).load_options
        for name, option in options.store_options().items():
            if name not in known and options.value(environment.parsed_options, name) != option.default:
                raise LocalProtocolError(
                    f"--{name.replace('_', '-')} does not apply to {target.scheme}://; leave it out"
                )
        return target

    def _make_client(self, target: Host) -> BaseClient:
        if target.scheme in RaftKvUser.schemes:
            return client_at(self, target)
        kind = store_class(target.scheme)
        chosen = {name: options.value(self.environment.parsed_options, name) for name in kind.load_options}
        if "reads" in chosen and self.spares_replicas and (len(target.addresses) > 1 or kind.relays_reads):
            chosen["reads"] = "leader"  # not at a single node, which need not lead

        def new_store(_: Any) -> Store:
            store = kind()
            vars(store).update(chosen, reads_are_final=self.reads_are_final, run_mark=self.run_mark)
            return on_asyncio_thread(store)

        return StoreClient(self, target, self.access(target, new_store))

"""A key-value workload on a database; the URL scheme of the host selects the client.

    python -m swarmproof.servers.raft --port 9001
    locust -f locustfiles/store_kv.py --headless -u 20 -r 20 -t 10s --host kv://127.0.0.1:9001

Other hosts are redis://n1:6379,n2:6379, postgres://user:password@n1,n2,n3/database and etcd://n1:2379. `--mix` chooses
how often each operation is done; with `--patient 50` half of the users wait for replies without a timeout.
"""

from swarmproof.load import options
from swarmproof.users.store.by_scheme import SchemeStoreUser

options.offer(*options.store_options())


class StoreKv(SchemeStoreUser):
    """One client of the store: a connection to each node that it needs, `--depth` operations in flight."""

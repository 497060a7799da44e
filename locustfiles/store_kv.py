"""A key-value workload on a database; the URL scheme of the host selects the client.

locust -f locustfiles/store_kv.py --headless -u 20 -r 20 -t 10s --host redis://127.0.0.1:6379,127.0.0.1:6380

Others are postgres://user:password@n1,n2,n3/database, and kv:// and etcd:// as in raft_kv.py. `--mix` chooses how often
each operation is done; with `--patient 50` half of the users wait for replies without a timeout.
"""

from swarmproof.load import options
from swarmproof.users.store.by_scheme import SchemeStoreUser

options.offer(*options.store_options())


class StoreKv(SchemeStoreUser):
    """One client of the store: a connection to each node that it needs, `--depth` operations in flight."""

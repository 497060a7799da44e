"""Released lists of systems, which now come from the registry."""

from swarmproof.targets.stores.schemes import load_schemes

STORE_SCHEMES = load_schemes()
IN_GO = ("etcd", "nats")

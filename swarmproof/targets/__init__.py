"""What any system under test needs to be started, reached, disturbed and removed. Products belong in `systems`.

The modules here define targets and clusters. They build on `runtime` (processes), `network` (proxies and namespaces),
`fuse` (disks that can fail), `kubernetes_api`, and `stores` (the interface of a store's client).
"""

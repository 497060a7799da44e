"""Users of RPC protocols. Each is a codec of `swarmproof.protocols.calls` and a few methods on `user.RpcClient`."""

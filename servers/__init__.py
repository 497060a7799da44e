"""Reference servers, one for each protocol: `python -m swarmproof.servers.NAME`."""

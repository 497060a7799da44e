#!/bin/sh
# The server of one's own in docs/reference/scenarios.md: ./my-server --port 9000
exec python -m swarmproof.servers.envelope "$@"

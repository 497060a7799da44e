"""``python -m tests.servers.raft.simulator``: see :mod:`tests.servers.raft.simulator.soak`."""

import sys

from tests.servers.raft.simulator.soak import main

if __name__ == "__main__":
    sys.exit(main())

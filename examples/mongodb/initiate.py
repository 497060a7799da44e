"""`initiate.py HOST:PORT,HOST:PORT,...` forms a replica set, and waits until every member replicates."""

import sys

from pymongo import MongoClient

nodes = sys.argv[1].split(",")
config = {
    "_id": "rs",
    "members": [{"_id": number, "host": node} for number, node in enumerate(nodes)],
    # A quick failover keeps the run short. Without chaining, secondaries replicate only from the current primary.
    "settings": {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500, "chainingAllowed": False},
}
with MongoClient(nodes[0], directConnection=True) as first:
    first.admin.command("replSetInitiate", config)
with MongoClient(nodes, w=len(nodes)) as replica_set:
    replica_set.test.lists.insert_one({"_id": "ready"})

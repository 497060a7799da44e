"""Users of a MongoDB replica set. WRITE_CONCERN is a number of nodes, or "majority"."""

import os

from locust import constant
from pymongo import MongoClient
from pymongo.errors import NotPrimaryError, ServerSelectionTimeoutError

from swarmproof import StoreUser

W = os.environ["WRITE_CONCERN"]
# NotPrimaryError has further codes for a primary that stepped down during a write. Such a write may have been applied.
NOT_PRIMARY = (10107, 13435, 13436)


class Mongo(StoreUser):
    wait_time = constant(0.05)

    def connect(self, node):
        # swarmproof chooses the node and records each attempt, so the driver must neither route nor retry.
        return MongoClient(
            node.host,
            node.port,
            w=int(W) if W.isdecimal() else W,
            directConnection=True,
            retryWrites=False,
            retryReads=False,
            serverSelectionTimeoutMS=500,
        )

    def is_refusal(self, error):
        if isinstance(error, NotPrimaryError):
            return error.details.get("code") in NOT_PRIMARY
        return isinstance(error, ServerSelectionTimeoutError)

    def get(self, key):
        found = self.connection.test.lists.find_one({"_id": key})
        return found and "".join(found["values"])

    def append(self, key, value):
        self.connection.test.lists.update_one({"_id": key}, {"$push": {"values": value}}, upsert=True)

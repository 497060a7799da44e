import os

from locust import between, task

from swarmproof import JsonRpcUser, Ledger


def queued(client):
    return [row["dir"].removeprefix("ref-") for row in client.call("aria2.tellWaiting", [0, 100_000, ["dir"]])]


downloads = Ledger("downloads", read=queued)


class Downloader(JsonRpcUser):
    wait_time = between(1, 3)

    @task
    def watch(self):
        self.client.call("aria2.getGlobalStat", [], expect={"numActive": "0"})

    @task
    def add(self):
        with downloads.write() as ref:
            params = [["http://127.0.0.1/file"], {"dir": f"ref-{ref}", "pause": "true"}]  # so it is never fetched
            if os.environ.get("NEVER_SAVE"):
                self.client.call("aria2.addUri", params, expect=str)
            else:
                steps = [{"methodName": "aria2.addUri", "params": params}, {"methodName": "aria2.saveSession"}]
                self.client.call("system.multicall", [steps], expect=lambda results: results[1] == ["OK"])

"""Records the history of a shop with a ledger."""

from swarmproof.judge import judge
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog, Reading
from swarmproof.records.histories.operations import OK
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api.from_records import result


class Shop:
    def __init__(self, path):
        self.run = RunDirectory(path)
        self.run.prepare()
        self.run.write_json(RUN_JSON, {})
        self.log = EventLog(self.run.events_dir / "w.msgpack", "w")
        self.orders = LedgerLog(self.log, "orders")
        self.orders.declare()

    def write(self, refs, status=OK, **details):
        for ref in refs:
            self.orders.end_write(self.orders.begin_write(1, ref), ref, status, **details)

    def read(self, found, name="orders", *, follows=None, stored=None, proved=True, **how):
        ledger = LedgerLog(self.log, name)
        ledger.declare(follows=follows)
        if proved:
            ledger.proof("a")
        ledger.end_read(ledger.begin_read(), found, Reading(**how), stored=stored)

    def judge(self, **options):
        self.log.close()
        return judge(self.run, **options)

    def ledgers(self):
        return result(self.judge().exit_code, read_contents(self.run)).ledgers

"""The supervisor's side of the audit (`swarmproof.fleet._final_reads.applications`)."""

import time
from typing import Final

from swarmproof.launcher.locust_process import LocustFleet
from swarmproof.records.audit import DONE, LOADING, READY, AuditStatus, healed_marker
from swarmproof.records.run_directory import RunDirectory
from swarmproof.running.read_back import wait_for_clusters
from swarmproof.running.supervisor import Supervisor

POLL_S: Final = 0.05
#: Only a call that blocks all of Locust, as a C library can, stops its heartbeat.
BLOCKED_S: Final = 60.0


class AuditWatch:
    """Follows the audit of one test."""

    def __init__(self, run: RunDirectory, supervisor: Supervisor) -> None:
        self._run, self._supervisor, self._say = run, supervisor, supervisor.say
        self._shown, self._has_held = 0, False
        #: The result of `wait_for_clusters`, if the audit has waited for them.
        self.late_nodes: dict[str, list[str]] | None = None

    def poll(self) -> AuditStatus:
        """Print new lines and return the status. Without an audit, the stage is DONE."""
        status = AuditStatus.read(self._run) or AuditStatus(DONE)
        for line in status.lines[self._shown :]:
            self._say(line)
            self._shown += 1
        return status

    def why_faults_wait(self) -> str:
        """Called from the fault engine's threads."""
        status = AuditStatus.read(self._run)
        reason = status.hold if status and time.monotonic() < status.hold_until_s else ""
        if reason and not self._has_held:
            self._has_held = True
            self._say(f"faults are delayed because {reason}")
        return reason

    @property
    def is_ready(self) -> bool:
        """Whether Locust has ended the load and waits to read, or is reading."""
        return self.poll().stage == READY

    def finish(self, fleet: LocustFleet, within_s: float) -> None:
        """Let Locust read and exit, ending the load if it still runs. Does nothing if no audit is due."""
        if (stage := self.poll().stage) == LOADING:
            fleet.commander.terminate()
        if stage != DONE and self.read(fleet, within_s):
            if fleet.web_address and stage == READY:
                fleet.commander.terminate()
            fleet.commander.wait_for_exit(within_s)

    def read(self, fleet: LocustFleet, ready_within_s: float) -> bool:
        """When Locust is ready: heal the faults, wait for the clusters, and let it read. Whether that happened."""
        deadline = time.monotonic() + ready_within_s
        while self.poll().stage == LOADING and time.monotonic() < deadline:
            if fleet.commander.wait_for_exit(POLL_S):
                break
        if not self.is_ready or fleet.commander.pid is None:
            return False
        self._supervisor.engine.end_load()
        try:
            if self.late_nodes is None:
                self.late_nodes = wait_for_clusters(self._supervisor, self._say)
            healed_marker(self._run).touch()
        except OSError as error:
            self._abandon(fleet, str(error))
        heartbeat, heard_at = -1, time.monotonic()
        while (status := self.poll()).stage != DONE and not fleet.commander.wait_for_exit(POLL_S):
            fleet.output.show_new()
            if status.heartbeat != heartbeat:
                heartbeat, heard_at = status.heartbeat, time.monotonic()
            elif time.monotonic() - heard_at > BLOCKED_S:
                self._abandon(fleet, f"a reader or invariant blocked Locust for {BLOCKED_S:g} s; give it a timeout")
        self.poll()
        return True

    def _abandon(self, fleet: LocustFleet, why: str) -> None:
        self._say(f"no final read: {why}")
        fleet.commander.kill()
        fleet.stop()
        fleet.finished.set()

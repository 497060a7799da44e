"""A fault as a plugin would write it."""

from swarmproof.faults.fault import Fault, Injection
from swarmproof.faults.options import Option
from swarmproof.targets.base import Member

SIZE = Option("size", int, example="64", default="1", help="The size of the file in bytes.")


class Mark(Fault):
    name = "mark"
    summary = "creates a file beside the node's log"
    accepts = (SIZE,)
    silences = False

    def inject(self, injection: Injection) -> None:
        for node in injection.members:
            (node.process.directory / "mark").write_bytes(bytes(injection.value(SIZE)))

    def evidence(self, injection: Injection) -> list[str | None]:
        return [f"{n.name} is marked" if (n.process.directory / "mark").exists() else None for n in injection.members]

    def heal(self, victim: Member) -> None:
        (victim.process.directory / "mark").unlink(missing_ok=True)

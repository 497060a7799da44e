from swarmproof.faults.fault import Fault
from swarmproof.plugins import Option

NOTES = Option("notes", int, example="3", default="1", help="How many notes are deleted.")


class Erase(Fault):
    name = "erase"
    summary = "deletes the oldest notes"
    requires = ("notes",)
    accepts = (NOTES,)
    silences = False
    is_instant = True

    def inject(self, injection):
        for node in injection.members:
            paths = sorted(node.data.iterdir(), key=lambda path: int(path.name))[: injection.value(NOTES)]
            for path in paths:
                path.unlink()
            injection.memory[node.name] = len(paths)

    def evidence(self, injection):
        counts = {node.name: injection.memory[node.name] for node in injection.members}
        return [f"{name} lost {count} notes" if count else None for name, count in counts.items()]

"""Reads the figures that a run's limits have measured."""


def figures(contents):
    (check,) = (check for check in contents.verdict["checks"] if check["name"] == "thresholds")
    return [row["measured"] for row in check["evidence"]["results"]]

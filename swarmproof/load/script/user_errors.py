"""The script's exceptions as run.json and the web UI list them."""

from typing import Any

from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run.load_info import UserError


def user_errors(evidence: Evidence) -> list[dict[str, Any]]:
    """Return the exceptions that the locustfile raised, the most frequent first."""
    return [
        UserError(**place._asdict(), message=raised.message, count=raised.count).to_json()
        for place, raised in sorted(evidence.raised.items(), key=lambda item: -item[1].count)
    ]

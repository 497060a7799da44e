"""How long tests wait for the web UI."""

WITHIN_S = 60.0

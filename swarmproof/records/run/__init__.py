"""Records of the run as a whole: run.json, faults, services, progress and observations."""

"""Facts that are not stored, but follow from a run's load profile, faults, histories and measurements."""

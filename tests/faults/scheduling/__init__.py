"""When faults are injected and healed."""

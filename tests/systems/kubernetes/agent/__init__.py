"""The agent that injects faults inside a pod."""

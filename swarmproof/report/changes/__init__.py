"""What got worse: each request and task before, during and after the faults. No verdict depends on it."""

"""The next step that a report proposes, after a run that failed and after one that passed."""

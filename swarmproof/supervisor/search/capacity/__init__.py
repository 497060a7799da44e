"""`swarmproof capacity`: the highest load that meets the thresholds."""

"""`swarmproof compare LOCUSTFILE`: two builds under the same load, at the same time or in turns."""

"""The public path of `extension`. The code is in `swarmproof.load.process`."""

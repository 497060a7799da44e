"""The built-in plans that belong to no single system. The others are in the folders of `swarmproof.systems`."""

"""Small definitions that any package may use. Nothing here imports another package of swarmproof."""

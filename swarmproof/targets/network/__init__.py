"""Impairs the network between nodes, services and clients."""

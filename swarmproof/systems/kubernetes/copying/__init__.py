"""Reads an application's manifests, and confines its copy to the run's namespace."""

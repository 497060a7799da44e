"""Reads what an application's copy is made from: its manifests, charts, metadata and registry logins."""

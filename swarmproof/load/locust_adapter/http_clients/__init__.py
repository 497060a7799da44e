"""Patches of Locust's HTTP clients, which show what their `request` events leave out."""

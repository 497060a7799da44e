"""What a script imports from the load. The import attaches swarmproof to Locust."""

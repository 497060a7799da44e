"""What a run creates from manifests, and how it follows a namespace that changes."""

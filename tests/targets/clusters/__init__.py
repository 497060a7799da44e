"""The built-in clusters as targets."""

"""The repository itself: its layout, packaging, scripts and test support."""

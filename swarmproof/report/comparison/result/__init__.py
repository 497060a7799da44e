"""All that a comparison or a trend has found, beginning with what changed. Every output shows one of these results."""

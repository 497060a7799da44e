"""The F00D device server: a device that acknowledges packets, or fails in the ways that devices do."""

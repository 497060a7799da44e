"""Users that control F00D devices."""

"""The percentiles of a cluster's requests while it replaces a killed leader. They are only shown, never judged."""

"""A packet network of Linux network namespaces."""

"""During the load: keeping the event loop responsive, and ending the load early."""

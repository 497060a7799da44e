"""The side of the users: their requests to a resource are recognized and recorded."""

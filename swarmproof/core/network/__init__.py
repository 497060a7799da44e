"""Terms of the network that the wire formats and the records share."""

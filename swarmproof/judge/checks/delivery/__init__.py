"""How much of the load that was asked for was delivered, and how late. The checks of all other folders rest on this."""

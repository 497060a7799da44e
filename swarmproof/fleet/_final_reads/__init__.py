"""After the load: reading back what the users wrote."""

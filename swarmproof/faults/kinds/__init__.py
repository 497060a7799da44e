"""The built-in kinds of fault, and the parts that several of them share."""

"""Is there an order of the operations that explains every reply? Asked for each key by itself.

In the order in which a key meets them; the first that can decide it does:
"""

"""Codecs of RPC protocols. `messages` has what they return, and `codec` their interface."""

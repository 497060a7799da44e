"""Hides the secrets that requests have sent in the log lines that the supervisor quotes.

A client hands what it is about to send to the `collector` of its process. That has the `scanner` search it a little
later, in batches, and writes `digests` of the secrets into a `folder`. The supervisor reads there which values to hide,
and up to which time that knowledge is complete. It quotes no line that was logged later.
"""

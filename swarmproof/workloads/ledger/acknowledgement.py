"""Which successful replies acknowledge a write, for a ledger's blocks, the proof of a resource and its check alike."""


def is_acknowledgement(code: object, *, trusts_202: bool) -> bool:
    """Return whether a successful reply with this code acknowledges a write.

    202 only promises the work. It is trusted with a deadline, or if a resource's proof saw such a request take effect.
    """
    return code != 202 or trusts_202

"""The options and class attributes that declare a server's envelopes."""

from typing import Any

lazy from locust import User

from swarmproof.load import options
from swarmproof.protocols.envelope_layout import Layout, parse_byte_order, parse_field_bytes

options.offer("byte_order", "frame_byte_order", "field_bytes", "exact_echo")


def layout_of(user: User, parsed_options: Any) -> Layout:
    """Return the layout of a user or its class. Options override attributes. Raises LocalProtocolError."""
    header, frame = (
        parse_byte_order(options.value(parsed_options, name) or getattr(user, name, "big"))
        for name in ("byte_order", "frame_byte_order")
    )
    widths = parse_field_bytes(getattr(user, "field_bytes", ""))
    return Layout(header, frame, **widths | parse_field_bytes(options.value(parsed_options, "field_bytes")))

"""The options and class attributes that declare a server's envelopes."""

import argparse
from collections.abc import Callable
from typing import Any

lazy from locust import User

from swarmproof.load import options
from swarmproof.protocols.envelope_layout import Layout, parse_byte_order, parse_field_bytes
from swarmproof.protocols.errors import LocalProtocolError


def _checked_by(parse: Callable[[str], object]) -> Callable[[str], str]:
    def checked(text: str) -> str:
        try:
            if text:
                parse(text)
        except LocalProtocolError as error:
            raise argparse.ArgumentTypeError(str(error)) from None
        return text

    return checked


options.OPTIONS["byte_order"] = {
    "type": _checked_by(parse_byte_order),
    "default": "",
    "help": "byte order of the envelope's header, big or little; by default that of the user class, or big",
}
options.OPTIONS["frame_byte_order"] = {
    "type": _checked_by(parse_byte_order),
    "default": "",
    "help": "byte order of the length before each envelope, big or little; by default that of the user class, or big",
}
options.OPTIONS["field_bytes"] = {
    "type": _checked_by(parse_field_bytes),
    "default": "",
    "help": "widths of the envelope's fields that differ from frame_len=4, version=1, msg_type=1, request_id=8, "
    "timestamp=8, payload_len=4; the last two may be 0",
}
options.OPTIONS["exact_echo"] = {
    "action": "store_true",
    "default": False,
    "help": "an envelope's echo must also have the type and the timestamp of its request",
}
options.offer("byte_order", "frame_byte_order", "field_bytes", "exact_echo")


def layout_of(user: User, parsed_options: Any) -> Layout:
    """Return the layout of a user or its class. Options override attributes. Raises LocalProtocolError."""
    header, frame = (
        parse_byte_order(options.value(parsed_options, name) or getattr(user, name, "big"))
        for name in ("byte_order", "frame_byte_order")
    )
    widths = parse_field_bytes(getattr(user, "field_bytes", ""))
    return Layout(header, frame, **widths | parse_field_bytes(options.value(parsed_options, "field_bytes")))

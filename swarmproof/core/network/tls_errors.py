"""The errors of TLS that need an explanation."""

from typing import Final

#: OpenSSL's words for an answer that is no TLS, of its versions before and since 3.2.
NOT_TLS_REASONS: Final = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")

"""A setting that cannot be isolated from the user's real stack."""

from typing import Self


class Refusal(str):
    """The message, which begins with the setting's path, and the facts from which a remedy is chosen."""

    #: The service that has the setting; "" for a network, volume, config or secret.
    service: str
    #: The entry for the plan's `empty` that would solve it, or "".
    empty: str

    def __new__(cls, text: str, service: str = "", empty: str = "") -> Self:
        refusal = super().__new__(cls, text)
        refusal.service, refusal.empty = service, empty
        return refusal

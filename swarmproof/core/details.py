"""`--details`: whether the console shows everything, or only the answers.

The choice is kept in the environment, so that Locust's processes and the one that concludes a run inherit it.
"""

import os
from typing import Final

DETAILS_VARIABLE: Final = "SWARMPROOF_DETAILS"
#: Where to find what a sentence leaves out. A page has all that the option prints.
WITH_OPTION: Final = "(--details)"
FURTHER_DOWN: Final = "(see below)"


def wants_details() -> bool:
    return os.environ.get(DETAILS_VARIABLE, "").lower() not in ("", "0", "false", "no", "off")


def ask_for_details() -> None:
    """Switch them on for this process and those that it starts."""
    os.environ[DETAILS_VARIABLE] = "1"

"""Which version of a store's program is installed, as the program itself says."""

import re
import subprocess
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.errors import TargetNotStarted

ANSWER_WITHIN_S: Final = 10.0


def ask_version(kind: str, program: str | Path, pattern: re.Pattern[str], store: str) -> re.Match[str]:
    """Where `pattern` is in what `--version` prints. Errors: TargetNotStarted; `store` is what it should be."""
    try:
        said = subprocess.run(
            [program, "--version"], capture_output=True, text=True, timeout=ANSWER_WITHIN_S, check=False
        ).stdout
    except (OSError, subprocess.TimeoutExpired) as error:
        raise TargetNotStarted(f"cannot start {kind}: {program} --version does not work: {error}") from error
    found = pattern.search(said)
    if found is None:
        raise TargetNotStarted(f"cannot start {kind}: {program} --version prints no version; is it {store}?")
    return found


def require_version(kind: str, program: str | Path, pattern: re.Pattern[str], store: str, *oldest: int) -> None:
    """`pattern` has a group for each number of `oldest`, then one for the rest. Errors: TargetNotStarted."""
    *numbers, rest = ask_version(kind, program, pattern, store).groups()
    if tuple(map(int, numbers)) < oldest:
        found, wanted = ".".join(numbers) + rest, ".".join(map(str, oldest))
        raise TargetNotStarted(f"cannot start {kind}: {program} is version {found}; install {wanted} or newer")

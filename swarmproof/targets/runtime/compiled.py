"""Programs of ours in C: compiled once, into the user's cache."""

import hashlib
import os
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from swarmproof.targets.runtime.errors import TargetError

COMPILED_WITHIN_S = 120.0  # a second on a machine with nothing else to do


def compiled(name: str, sources: Sequence[Path], flags: Sequence[str]) -> Path:
    """The program made of `sources` (those that end with .c; others count for the cache). Errors: TargetError."""
    content = hashlib.sha256(" ".join(flags).encode())
    for path in sources:
        content.update(path.read_bytes())
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "swarmproof"
    program = cache / f"{name}-{content.hexdigest()[:16]}"
    if not program.exists():
        try:
            cache.mkdir(parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(dir=cache) as place:
                made = _compile(Path(place) / name, [path for path in sources if path.suffix == ".c"], flags)
                made.replace(program)  # whoever compiles at the same time makes the same
        except OSError as error:
            raise TargetError(
                f"cannot store a compiled program in {cache} ({error.strerror}); set XDG_CACHE_HOME"
            ) from error
    return program


def _compile(program: Path, sources: Sequence[Path], flags: Sequence[str]) -> Path:
    command = ["cc", "-o", str(program), *map(str, sources), *flags]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMPILED_WITHIN_S, check=False)
    except subprocess.TimeoutExpired:
        raise TargetError(f"{program.name} was not compiled within {COMPILED_WITHIN_S:g} s") from None
    if done.returncode != 0:
        said = next((line for line in done.stderr.splitlines() if "error" in line), done.stderr.strip()[-200:])
        raise TargetError(f"{program.name} cannot be compiled here: {said}")
    return program

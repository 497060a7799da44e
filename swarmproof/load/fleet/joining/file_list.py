"""What a run says about the files that its workers get, and about those that they do not."""

import glob
import json
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.portable.text import relative_path
from swarmproof.core.redaction import redact
from swarmproof.load.fleet.joining.files import IGNORED, NAMES_SHOWN, TOO_LARGE, Bundle
from swarmproof.records.plain_text import printable

LIST_NAME: Final = "worker-files.txt"


def whole_list(bundle: Bundle) -> list[str]:
    lines = [f"sent      {name} ({size:,} bytes)" for name, size in sorted(bundle.sizes.items())]
    lines += [f"withheld  {name} ({reason})" for name, reason in sorted(bundle.withheld.items())]
    return list(map(printable, lines))


def save_list(bundle: Bundle, run_folder: Path) -> None:
    text = redact("".join(f"{line}\n" for line in whole_list(bundle)))
    with suppress(OSError):  # the records report a full disk
        (run_folder / LIST_NAME).write_text(text, "utf-8", "replace")


def where_listed(bundle: Bundle, *, is_saved: bool) -> str:
    """Return "" if the messages name every file."""
    if max(len(bundle.sizes), len(bundle.withheld)) <= NAMES_SHOWN:
        return ""
    return "; --details lists all files" + (f", and so does {LIST_NAME} in the run directory" if is_saved else "")


def withheld_warning(bundle: Bundle, plan_folder: Path) -> str:
    """Name the withheld files, with the line that would send them."""
    text = f"the workers do not get {bundle.describe_withheld()}"
    paths = {relative_path(name, plan_folder): bundle.withheld[name] for name in bundle.optional}
    entries = shortened([path for path, reason in paths.items() if reason == IGNORED], NAMES_SHOWN)
    entries += [path for path, reason in paths.items() if reason != IGNORED]  # a pattern would not send these
    if entries:
        line = f"files = {json.dumps(entries[:NAMES_SHOWN], ensure_ascii=False)}"
        text += f"; add only those that their users read to [load] of the plan: {line}"
    if large := [name for name, reason in bundle.withheld.items() if reason == TOO_LARGE]:
        text += f"; if they read {name_some(large)}, put that on their machines or image, and use an absolute path"
    return text


def shortened(paths: Collection[str], limit: int) -> list[str]:
    """Return entries for `files`. Of too many paths, those with the same folder and suffix become a pattern."""
    groups: dict[str, list[str]] = {}
    for path in sorted(paths):
        pattern = os.path.join(glob.escape(os.path.dirname(path)), f"*{Path(path).suffix}")
        groups.setdefault(pattern if len(paths) > limit else path, []).append(path)
    return [pattern if len(members) > 1 else members[0] for pattern, members in groups.items()][:limit]

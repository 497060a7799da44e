"""Starter files for a protocol, a store or a cluster. They work as written.

They are filled-in templates (package data, `templates/`): `$name` and `$Name` stand for the name of the protocol.
"""

import keyword
import re
import secrets
import shlex
import string
import sys
from collections.abc import Mapping
from importlib import resources
from pathlib import Path

from swarmproof.supervisor.plan.for_locustfile import toml_text

#: As long as names in reports and tables stay readable.
MAX_NAME_CHARS = 40
NAME_RULE = "a name is lower-case letters, digits and _, begins with a letter, and is at most 40 characters long"
#: Modules of these names would hide what every scenario imports.
TAKEN = frozenset(
    {"gevent", "locust", "locustfile", "locustfiles", "plans", "protocols", "records", "servers", "swarmproof"}
    | {"pytest", "users"}
)
SUFFIX = ".template"

#: Template -> what the file is for, in the order in which one reads them.
CONTENTS = {
    "${name}_codec.py": "bytes to replies: the wire format",
    "${name}_user.py": "the client and its reply check",
    "locustfile.py": "the scenario: tasks and wait times",
    "${name}_server.py": "an example server; replace it with yours",
    "plan.toml": "starts the server, kills it under load, checks the result",
    "test_${name}_codec.py": "the codec, split at every byte and fed with garbage",
    "test_${name}_server.py": "the server, over real sockets",
    "test_${name}_plan.py": "the plan, and a server that sends wrong replies",
    "pytest.ini": "keeps the test process free of gevent",
}

STORE_CONTENTS = {
    "locustfile.py": "maps each operation to your client library",
    "${name}_client.py": "an example client library; replace it with yours",
    "${name}_server.py": "an example store; replace it with yours",
    "plan.toml": "starts the store, kills it under load, checks the result",
    "test_${name}_store.py": "each operation, over real sockets",
    "test_${name}_plan.py": "the plan, and a store that loses writes",
    "pytest.ini": "keeps the test process free of gevent",
}

CLUSTER_CONTENTS = {
    "plan.toml": "kills, pauses and partitions the leader; put your program in `command` and `leader`",
    "locustfile.py": "maps each operation to your client library",
    "cluster.secret": "only for the example nodes, which authenticate each other",
}


class NewFilesError(Exception):
    """Why nothing was written, in one sentence."""


def write_protocol(name: str, folder: Path) -> list[tuple[Path, str]]:
    """Write the files into `folder`; (path, purpose) of each. Errors: NewFilesError, and then nothing was written."""
    return _write(name, folder, "protocol", CONTENTS)


def write_store(name: str, folder: Path) -> list[tuple[Path, str]]:
    """As `write_protocol`, for a store that has a client library."""
    return _write(name, folder, "store", STORE_CONTENTS)


def write_cluster(name: str, folder: Path) -> list[tuple[Path, str]]:
    """As `write_protocol`, for a program that runs as several nodes."""
    python = toml_text(shlex.quote(sys.executable))[1:-1]  # the `python3` on PATH may not have swarmproof
    return _write(name, folder, "cluster", CLUSTER_CONTENTS, python=python, secret=secrets.token_hex())


def _write(name: str, folder: Path, what_for: str, contents: Mapping[str, str], **more: str) -> list[tuple[Path, str]]:
    check_name(name, what_for)
    names = {"name": name, "Name": "".join(part.capitalize() for part in name.split("_")), **more}
    files = {folder / string.Template(template).substitute(names): template for template in contents}
    if folder.exists() and not folder.is_dir():
        raise NewFilesError(f"{folder} is a file; give another --directory")
    for path in files:
        if path.exists() or path.is_symlink():
            raise NewFilesError(f"{path} already exists and was not changed; give another name or --directory")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for path, template in files.items():
            with path.open("x", encoding="utf-8") as file:
                file.write(load_template(what_for, template).substitute(names))
    except OSError as error:
        raise NewFilesError(f"cannot write {error.filename}: {error.strerror}") from error
    return [(path, contents[template]) for path, template in files.items()]


def check_name(name: str, what_for: str = "protocol") -> None:
    """Errors: NewFilesError for a name that cannot be a module's beside the others."""
    if not re.fullmatch(r"[a-z][a-z0-9_]*", name) or len(name) > MAX_NAME_CHARS:
        raise NewFilesError(f"{name!r} cannot be the name of a {what_for}: {NAME_RULE}")
    if keyword.iskeyword(name) or name in TAKEN or name in sys.stdlib_module_names:
        raise NewFilesError(f"{name!r} is taken by Python or by swarmproof; choose another name, such as {name}_wire")


def load_template(what_for: str, name: str) -> string.Template:
    path = resources.files(__package__) / "templates" / what_for / (name.replace("${name}", "NAME") + SUFFIX)
    return string.Template(path.read_text("utf-8"))

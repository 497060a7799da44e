"""MariaDB's own programs: where they are, and what the server's options are."""

import functools
import os
import re
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.programs import ServerPrograms, user_of
from swarmproof.targets.store_cluster import Setting, check_setting

SERVER: Final = "mariadbd"
INSTALLER: Final = "mariadb-install-db"
NEEDED: Final = (SERVER, INSTALLER, "rsync")  # the last copies data to a node that has missed too much
# Not in everybody's PATH.
FOLDERS: Final = ("/usr/sbin", "/usr/local/sbin", "/usr/libexec")
PROVIDERS: Final = ("/usr/lib/galera*/libgalera_smm.so", "/usr/lib64/galera*/libgalera_smm.so")

# Small, and quick to notice a lost neighbour. Less than these two seconds and a busy machine makes nodes leave.
DEFAULTS: Final[Mapping[str, Setting]] = {
    "innodb_buffer_pool_size": "32M",
    "innodb_log_file_size": "16M",
    "performance_schema": False,
    "wsrep_slave_threads": 2,
}
PROVIDER_OPTIONS: Final[Mapping[str, Setting]] = {
    "gcache.size": "16M",
    "gcache.page_size": "16M",
    "evs.keepalive_period": "PT0.4S",
    "evs.inactive_check_period": "PT0.2S",
    "evs.suspect_timeout": "PT2S",
    "evs.inactive_timeout": "PT4S",
    "evs.install_timeout": "PT4S",
    "pc.announce_timeout": "PT1S",
}
# With another value nobody would find the node, or its data.
_OURS: Final = re.compile(
    r"datadir|socket|port|pid_file|bind_address|user|defaults_.*|skip_(grant_tables|networking|name_resolve)|"
    r"log_error|init_file|plugin_load.*|wsrep_(on|provider|cluster_(name|address)|new_cluster|start_position|recover|"
    r"node_.*|sst_(method|receive_address|auth))"
)
_NAME: Final = re.compile(r"\w[\w-]*")
_PROVIDER_OPTIONS: Final = "wsrep_provider_options"


@functools.cache
def find_mariadb() -> tuple[Path, Path]:
    """The server, and the library that replicates. Errors: TargetNotStarted when anything is missing."""
    path = ":".join([os.environ.get("PATH", os.defpath), *FOLDERS])
    server = shutil.which(SERVER, path=path)
    provider = next((found for pattern in PROVIDERS for found in Path("/").glob(pattern.lstrip("/"))), None)
    missing = next(
        (f"program {name!r}" for name in NEEDED if shutil.which(name, path=path) is None), "libgalera_smm.so"
    )
    if server is None or provider is None or "program" in missing:
        raise TargetNotStarted(
            f"cannot start galera: there is no {missing}; install the packages mariadb-server, galera-4 and rsync "
            "(Debian, Ubuntu: apt-get install mariadb-server galera-4 rsync)"
        )
    return Path(server), provider


class MariaDbPrograms(ServerPrograms):
    """Those of MariaDB."""

    said = re.compile(r"\[ERROR\] (?:\S+/mariadbd: )?(?!Aborting)(.+)$", re.M)
    lines_of_error = 40

    def __init__(self, guard: Guard) -> None:
        server, self.provider = find_mariadb()
        super().__init__(guard, server.parent, user_of("mysql"), {})


def options(settings: Mapping[str, Setting]) -> tuple[list[str], str]:
    """`settings` of a plan as options of the server, and those of the library. Errors: TargetNotStarted."""
    chosen = {name.lower().replace("-", "_"): value for name, value in settings.items()}
    for name, value in chosen.items():
        valid = _NAME.fullmatch(name) and str(value).isprintable()
        check_setting("galera", name, reserved=_OURS.fullmatch(name), valid=valid)
    theirs = chosen.pop(_PROVIDER_OPTIONS, "")
    library = ";".join(f"{name}={value}" for name, value in PROVIDER_OPTIONS.items())
    return [_option(name, value) for name, value in {**DEFAULTS, **chosen}.items()], f"{library};{theirs}".rstrip(";")


def _option(name: str, value: Setting) -> str:
    text = {True: "ON", False: "OFF"}[value] if isinstance(value, bool) else value
    return f"--{name.replace('_', '-')}={text}"

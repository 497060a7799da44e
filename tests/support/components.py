"""Programs that tests need and a machine may lack: skip with the reason, but fail in CI, which installs them."""

import importlib.util
import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import NoReturn

import pytest

from swarmproof.systems.mysql.galera_programs import find_mariadb
from swarmproof.systems.nats.target import find_nats
from swarmproof.systems.postgres.programs import find_postgres
from swarmproof.systems.rabbitmq.target import find_rabbitmq
from swarmproof.systems.zookeeper.target import LIBRARY
from swarmproof.targets.clocks import clock_library
from swarmproof.targets.fuse.disk import why_unavailable
from swarmproof.targets.network.namespaces import availability
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted

#: program -> the distribution package that has it (.ci/run and .ci/stores install these)
PACKAGES = {
    "etcd": "etcd-server",
    "mongod": "mongodb of conda-forge",
    "patroni": "patroni",
    "chromium": "chromium",
    "promtool": "prometheus",
    "prometheus": "prometheus",
    "docker-compose": "docker-compose",
    "nginx": "nginx",
    "haproxy": "haproxy",
    "php": "php-cli",
    "curl": "curl",
    "git": "git",
    "ps": "procps",
    "ip": "iproute2",
    "unshare": "util-linux",
    "mkfs.ext4": "e2fsprogs",
    "e2fsck": "e2fsprogs",
    "debugfs": "e2fsprogs",
    "openssl": "openssl",
    "node": "nodejs",
    "redis-server": "redis-server",
    "java": "default-jre-headless",
}

NPM_DIRECTORY = Path(__file__).parents[1] / "npm"


def require(program: str) -> str:
    """The path of ``program``; skips the test (fails it in CI) where there is none."""
    path = shutil.which(program) or shutil.which(program, path="/usr/sbin")  # Debian has it in root's PATH only
    if path is None:
        missing(f"{program} is not installed (distribution package {PACKAGES[program]})")
    return path


def require_root() -> None:
    """For the tests marked `root`."""
    if os.geteuid() != 0:
        missing("this test needs root")


def require_pysyncobj() -> None:
    """Does not import it: that replaces `socket.inet_ntop` with a function that works only on Windows."""
    if importlib.util.find_spec("pysyncobj") is None:
        missing("pysyncobj is not installed (extra `controls`)")


def require_postgres() -> None:
    """Distributions keep PostgreSQL's programs out of PATH."""
    try:
        find_postgres()
    except TargetNotStarted as error:
        missing(str(error))


def require_php_fpm() -> str:
    """The path of a php-fpm with the extensions for PostgreSQL and curl. Its name has its version."""
    for program in sorted(Path("/usr/sbin").glob("php-fpm*"), reverse=True):
        modules = subprocess.run([program, "-m"], capture_output=True, text=True, check=False).stdout.split()
        if {"pdo_pgsql", "curl"} <= set(modules):
            break
    else:
        missing("php-fpm is not installed (distribution packages php-fpm, php-pgsql and php-curl)")
    return str(program)


def require_disks() -> None:
    """Skips the test (fails it in CI) without the packages, or without the permission to use FUSE."""
    if reason := why_unavailable():
        missing(reason)


def require_namespaces() -> None:
    """Skips the test (fails it in CI) on a machine that forbids network namespaces."""
    if reason := availability.why_unavailable():
        missing(reason)


def require_clocks() -> None:
    """Skips the test (fails it in CI) without a C compiler."""
    try:
        clock_library()
    except TargetError as error:
        missing(str(error))


def require_zookeeper() -> None:
    """Skips the test (fails it in CI) without ZooKeeper or Java."""
    require("java")
    if not LIBRARY.exists():
        missing("ZooKeeper is not installed (distribution package zookeeper)")


def require_galera() -> None:
    """MariaDB's programs, and the library that replicates."""
    try:
        find_mariadb()
    except TargetNotStarted as error:
        missing(str(error))


def require_nats() -> None:
    """Skips the test (fails it in CI) without a NATS server that is new enough."""
    try:
        find_nats()
    except TargetNotStarted as error:
        missing(str(error))


def require_rabbitmq() -> None:
    """Skips the test (fails it in CI) without RabbitMQ."""
    try:
        find_rabbitmq()
    except TargetNotStarted as error:
        missing(str(error))


def require_npm_peers() -> str:
    """The path of node, where the packages of tests/npm are installed; skips or fails as `require`."""
    node = require("node")
    packages = json.loads((NPM_DIRECTORY / "package.json").read_text())["dependencies"]
    if not all((NPM_DIRECTORY / "node_modules" / package).is_dir() for package in packages):
        missing("the npm packages of tests/npm are not installed (`npm ci --prefix tests/npm`)")
    return node


def missing(reason: str) -> NoReturn:
    """Skip the test, or fail it in CI."""
    if os.environ.get("CI"):
        pytest.fail(reason + ", and CI must have it")
    pytest.skip(reason)

"""Local substitutes for the public images that our Dockerfiles and compose files name, with the interfaces they use."""

from pathlib import Path

from tests.support.components import require, require_postgres
from tests.support.image_files import postgres_files
from tests.systems.compose import images
from tests.systems.compose.engine import docker, require_engine

POSTGRES_ENTRYPOINT = """#!/bin/sh -e
if [ "$1" = postgres ] && [ ! -s "$PGDATA/PG_VERSION" ]; then
    echo "$POSTGRES_PASSWORD" > /tmp/password
    initdb --no-sync --encoding UTF8 --pwfile /tmp/password
    echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
    "$@" -c listen_addresses= &
    until pg_isready -q; do sleep 0.1; done
    for file in /docker-entrypoint-initdb.d/*; do
        case $file in *.sql) psql -v ON_ERROR_STOP=1 -f "$file" ;; *.sh) . "$file" ;; esac
    done
    kill $! && wait
fi
exec "$@"
"""


def _derive(name: str, *instructions: str, context: Path | None = None) -> str:
    source = ["--file=-", context] if context else ["-"]
    docker("build", "--force-rm", f"--tag={name}", *source, input="\n".join(instructions))
    return name


def python() -> str:
    """Its pip installs from the packages that .ci/containers downloaded."""
    wheels = require_engine() / "wheels"
    assert wheels.is_dir(), f"{wheels} is missing: run .ci/containers"
    return _derive(
        "local/python-pip",
        f"FROM {images.python('/usr/sbin/useradd', name='local/python-useradd')}",
        "RUN python -m venv /usr/local",
        "ENV PIP_NO_INDEX=1 PIP_FIND_LINKS=/wheels",
        "COPY . /wheels",
        context=wheels,
    )


def postgres() -> str:
    require_postgres()
    programs, files = postgres_files()
    return _derive(
        "local/postgres",
        f"FROM {images.make_image('local/postgres-files', programs, files, {'/entrypoint': POSTGRES_ENTRYPOINT})}",
        "ENV PGDATA=/var/lib/postgresql/data",
        "RUN echo postgres:x:999:999::/:/bin/sh >> /etc/passwd"
        " && mkdir -p $PGDATA /var/run/postgresql && chown postgres $PGDATA /var/run/postgresql",
        "USER postgres",
        "STOPSIGNAL SIGINT",
        'ENTRYPOINT ["/entrypoint"]',
    )


def nginx() -> str:
    command = 'CMD ["nginx", "-g", "daemon off;"]'
    folders = {f"{folder}/.keep": "" for folder in ("/var/lib/nginx", "/run")}
    return images.make_image("local/nginx", [require("nginx")], texts=folders, changes=[command])


def prometheus_as(name: str) -> str:
    """Under a public name, with the paths and the user of that image."""
    return _derive(
        name,
        f"FROM {images.make_image('local/prometheus', [require('prometheus')])}",
        "RUN echo nobody:x:65534:65534::/: >> /etc/passwd && mkdir /prometheus && chown nobody /prometheus",
        'CMD ["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
    )


def python_as(name: str) -> str:
    """Under a public name. Compiling every locked package would take longer than compiling those that are imported.

    orjson is installed beforehand: the public image can use a wheel of the lock, but this one's glibc may be too old.
    """
    return _derive(name, f"FROM {python()}", "ENV PIP_COMPILE=0", "RUN pip install orjson")

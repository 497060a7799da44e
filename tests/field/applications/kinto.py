"""A JSON store with three levels of resources and no schemas. Its PostgreSQL outlives the kill."""

import json
import subprocess
from base64 import b64encode
from functools import partial

from tests.field.application import Api, Application
from tests.field.packages import pypi
from tests.field.truth import Objects, Rows, members

_URL = "postgresql://postgres@127.0.0.1/postgres"


def _objects(kind: str) -> Rows:
    query = f"SELECT json_object_agg(id, data) FROM objects WHERE resource_name = '{kind}' AND NOT deleted"
    rows = json.loads(subprocess.check_output(["psql", "-XAtc", query, _URL]).strip() or "{}")
    return {key: members(row) for key, row in rows.items()}


APPLICATION = Application(
    "kinto",
    "Python",
    pypi("kinto[postgresql]", "26.5.0"),
    setup="""
        mount -t tmpfs tmpfs /mnt  # private to the case; the user postgres may have no access to its folder
        runuser -u postgres -- "$(pg_config --bindir)/initdb" -A trust -E UTF8 /mnt/data
        runuser -u postgres -- "$(pg_config --bindir)/pg_ctl" -D /mnt/data -o '-k /mnt' start
        cp "$EXAMPLES/races/kinto.ini" .
        kinto migrate --ini kinto.ini
    """,
    start="kinto start --ini kinto.ini --port $PORT",
    env={"KINTO_STORAGE_URL": _URL, "KINTO_PERMISSION_URL": _URL},
    backup=f"pg_dump --clean -f backup {_URL}",
    restore=f"psql -Xq -v ON_ERROR_STOP=1 -f backup {_URL}",
    api=Api("/v1/__api__", f"Basic {b64encode(b'tester:local-test-1').decode()}", defects={"race .*": "invalid"}),
    truths=(
        Objects("buckets", "/v1/buckets", partial(_objects, "bucket")),
        Objects("collections", "/v1/buckets/[^/]+/collections", partial(_objects, "collection")),
        Objects("records", "/v1/buckets/[^/]+/collections/[^/]+/records", partial(_objects, "record")),
    ),
)

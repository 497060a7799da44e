"""A vector database. A collection is read and deleted by its name, and updated by its id."""

import json

from tests.field.application import Api, Application
from tests.field.packages import pypi
from tests.field.truth import Objects, Rows, members, select

_DATABASE = "data/chroma.sqlite3"


def _collections() -> Rows:
    rows = {row["id"]: members(json.loads(row["schema_str"])) for row in select(_DATABASE, "SELECT * FROM collections")}
    value = "coalesce(str_value, int_value, float_value, bool_value) AS value"
    for entry in select(_DATABASE, f"SELECT collection_id, key, {value} FROM collection_metadata"):
        rows.get(entry["collection_id"], {})[entry["key"]] = entry["value"]
    return rows


APPLICATION = Application(
    "chroma",
    "Rust",
    pypi("chromadb", "1.5.9", python="3.14"),  # onnxruntime has no wheel for 3.15
    start="chroma run --host 127.0.0.1 --port $PORT --path data",
    env={"ANONYMIZED_TELEMETRY": "False"},
    api=Api("/openapi.json", options=("--parameter=tenant=default_tenant", "--parameter=database=default_database")),
    truths=(Objects("collections", "/api/v2/tenants/[^/]+/databases/[^/]+/collections", _collections, ("id", "name")),),
)

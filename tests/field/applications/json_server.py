"""A REST API on one JSON file."""

from tests.field.application import Application
from tests.field.packages import npm
from tests.field.truth import Refs

APPLICATION = Application(
    "json-server",
    "JavaScript",
    npm("json-server", "0.17.4"),
    setup="""echo '{"products": [{"id": 1, "name": "tea"}], "orders": []}' >data/db.json""",
    start='"$PACKAGE/node_modules/.bin/json-server" --host 127.0.0.1 --port $PORT data/db.json',
    truths=(Refs("orders", "POST /orders", "data/db.json"),),
    access_log=r"(GET /products|POST /orders).* ms",
)

"""A Git service on SQLite, with a large Swagger 2 description and nested resources."""

from base64 import b64encode

from tests.field.application import Api, Application
from tests.field.packages import conda
from tests.field.truth import Objects, table

_LABELS = (
    "SELECT id, name, description, exclusive, substr(color, 2) AS color, archived_unix > 0 AS is_archived FROM label"
)

APPLICATION = Application(
    "gitea",
    "Go",
    conda("gitea", "1.25.5"),
    setup="""
        sed "s|{data}|$PWD/data|; s|{port}|$PORT|" "$EXAMPLES/races/gitea.ini" >app.ini
        gitea migrate -c "$PWD/app.ini"
        gitea admin user create -c "$PWD/app.ini" --username tester --password local-test-1 \
            --email tester@example.invalid --must-change-password=false
    """,
    start='gitea web -c "$PWD/app.ini"',
    api=Api(
        "/swagger.v1.json",
        f"Basic {b64encode(b'tester:local-test-1').decode()}",
        options=("--skip", "/repos/*"),  # these run Git, and would take longer than all other cases together
        defects={
            r"race \S+ fields": "invalid",
            "ledger orgs": "unknown",  # a PATCH erases the texts that it omits, which may be intended
            "ledger labels": "unknown",  # that of a label resets is_archived
        },
    ),
    truths=(Objects("labels", "/api/v1/orgs/[^/]+/labels", table("data/gitea.db", _LABELS), reset=("is_archived",)),),
)

"""A content management system on SQLite. It wraps its replies in `data`, and starts slowly."""

from tests.field.application import Api, Application
from tests.field.packages import npm
from tests.field.truth import Objects, table

_DATABASE = "data/directus.db"
#: The command `directus` would look for an update first.
_PROGRAM = 'node "$PACKAGE/node_modules/@directus/api/dist/cli/run.js"'

APPLICATION = Application(
    "directus",
    "JavaScript",
    # Even its newest release pins an isolated-vm that does not compile for Node.js 26.
    npm("directus", "11.17.4", before="2026-05-02", native=("sqlite3", "isolated-vm"), node=22),
    setup=f"""
        mkdir uploads extensions; echo {{}} >package.json
        {_PROGRAM} bootstrap
        sqlite3 {_DATABASE} "
            CREATE TABLE articles (id integer NOT NULL PRIMARY KEY AUTOINCREMENT, title varchar(255), body text);
            INSERT INTO directus_collections (collection) VALUES ('articles');
            INSERT INTO directus_fields (collection, field) SELECT 'articles', name FROM pragma_table_info('articles')"
    """,
    start=f"{_PROGRAM} start",
    env={
        "HOST": "127.0.0.1",
        "DB_CLIENT": "sqlite3",
        "DB_FILENAME": _DATABASE,
        "SECRET": "local-test",
        "ADMIN_EMAIL": "tester@example.com",
        "ADMIN_PASSWORD": "local-test-1",
        "ADMIN_TOKEN": "test-token",
        "TELEMETRY": "false",
        "PRESSURE_LIMITER_ENABLED": "false",  # it would answer 503 when other cases keep the machine busy
    },
    api=Api("/server/specs/oas", "Bearer test-token"),
    truths=(
        Objects("articles", "/items/articles", table(_DATABASE, "SELECT * FROM articles")),
        Objects("folders", "/folders", table(_DATABASE, "SELECT * FROM directus_folders")),
    ),
)

"""PostgreSQL with streaming replication."""

from pathlib import Path

from swarmproof.targets.stores.options import ISOLATION
from swarmproof.targets.stores.systems import REPLICATED, Scheme, System

_ASYNCPG_SSL = {
    ("ssl", mode): "sslmode" for mode in ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
}

#: SQLAlchemy cannot parse several nodes before the path. It and libpq both accept lists in these parameters.
QUERY_URL = "postgresql://swarmproof@/postgres?host={host}&port={port}&target_session_attrs=read-write"

POSTGRES = System(
    f"{__name__}.target:PostgresTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    limits_connections=True,
    capabilities=REPLICATED,
    schemes=tuple(
        Scheme(
            name,
            f"{__name__}.store:PostgresStore",
            5432,
            "psycopg",
            "psycopg[binary]",
            aliases=rf"{name}\+(psycopg\w*|asyncpg|pg8000)",
            parameter_aliases=_ASYNCPG_SSL,
        )
        for name in ("postgres", "postgresql")
    ),
    references={"user": "swarmproof", "database": "postgres", "query_url": QUERY_URL},
    plans=Path(__file__).with_name("plans"),
    options=(ISOLATION,),
    error_noise=r"^(connection failed: )?connection to server .*? failed: |^consuming input failed: "
    r"| (Is the server running on|This probably means the server) .*",
)

"""MySQL and MariaDB, and Galera clusters."""

from pathlib import Path

from swarmproof.targets.stores.options import ISOLATION, StoreOption
from swarmproof.targets.stores.systems import REPLICATED, Scheme, System

# As in the URLs of SQLAlchemy. Other suffixes, such as +srv, change what a URL means.
_DRIVERS = "pymysql|mysqldb|mysqlconnector|mariadbconnector|aiomysql|asyncmy|cymysql"

GALERA = System(
    f"{__name__}.galera:GaleraTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    limits_connections=True,
    capabilities=REPLICATED,
    schemes=(
        Scheme("mysql", f"{__name__}.store:MySqlStore", 3306, "pymysql", aliases=f"(mysql|mariadb)([+]({_DRIVERS}))?"),
    ),
    references={"url": "mysql://swarmproof@{host}:{port}/swarmproof", "user": "swarmproof", "database": "swarmproof"},
    plans=Path(__file__).with_name("plans"),
    options=(
        ISOLATION,
        StoreOption(
            "updates",
            "",
            "MariaDB, MySQL: how to append to a value: read-write (read, then write back) or locked (the "
            "same with a row lock); by default in one statement",
            choices=("", "read-write", "locked"),
        ),
    ),
)

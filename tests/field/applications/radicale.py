"""A CalDAV server, with a file for each event and a connection for each request."""

from tests.field.application import Application
from tests.field.packages import pypi
from tests.field.truth import Refs

_CALENDAR = "data/collection-root/tester/work"

APPLICATION = Application(
    "radicale",
    "Python",
    pypi("radicale", "3.9.4"),
    setup=f"""mkdir -p {_CALENDAR}; echo '{{"tag": "VCALENDAR"}}' >{_CALENDAR}/.Radicale.props""",
    start="radicale --config '' --hosts 127.0.0.1:$PORT --auth-type none --storage-filesystem-folder data",
    truths=(Refs("events", "PUT .*", f"{_CALENDAR}/*.ics"),),
    access_log=r"(PUT|PROPFIND) response status",
)

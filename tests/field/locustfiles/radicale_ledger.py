import re

from locust import HttpUser, between, task

from swarmproof import Ledger

LOGIN = ("tester", "local-test-1")
CALENDAR = "/tester/work/"
# For all properties, Radicale reads every event, and so gets slower throughout a run.
ONLY_THE_NAME = '<propfind xmlns="DAV:"><prop><displayname/></prop></propfind>'
EVENT = """\
BEGIN:VCALENDAR
VERSION:2.0
BEGIN:VEVENT
UID:ref-{ref}
DTSTART:20300101T090000Z
SUMMARY:Meeting
END:VEVENT
END:VCALENDAR
"""

events = Ledger("events", read=lambda client: re.findall(r"UID:ref-(\w+)", client.get(CALENDAR, auth=LOGIN).text))


class Colleague(HttpUser):
    wait_time = between(1, 3)

    def on_start(self):
        self.client.auth = LOGIN

    @task
    def refresh(self):
        self.client.request("PROPFIND", CALENDAR, data=ONLY_THE_NAME, headers={"Depth": "0"})

    @task
    def invite(self):
        with events.write() as ref:
            self.client.put(f"{CALENDAR}{ref}.ics", data=EVENT.format(ref=ref), name="event")

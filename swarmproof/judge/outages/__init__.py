"""Outages of the users' requests, and what each fault cost them. Each module builds on those before it.

An outage needs a request that failed or was waiting. It lasted at least from the first such request to the last, and at
most from the success before them to the success after them.

baseline          whether counts of requests show a recovery
request_timeline  the counts and response times of a request name by the second
history           the users' recorded operations, as one table
old_seconds       bursts of requests for runs that recorded only whole seconds
long_polls        requests that the server holds until it has news
availability      when its requests succeeded, failed and waited
symptoms          which failures and waits are unusual
doubts            what was seen that may or may not be an outage
periods           the outages that these make, with their bounds
reconnects        whether the script may have caused an outage by how it reconnected
decision          whether a name recovered, and why
detection         the outages of a timeline after faults
subjects          the request names that are examined, alone and together
silence           periods in which a busy name has no request at all
stalls            streams that waited unusually long for data
incidents         the outages and silences that the requests alone show
users             which users a fault affected, and whether they were served again
slowdowns         whether response times were normal again
gathering         the passes that record the facts for `decision`
impact            the outages by fault, and the unplanned rest, for the liveness check and the `recovery` threshold
ending            what a load still has to wait for
figures           counts and response times around an outage
charts            the series and outage bands of the live page and the report
costs             outages.csv
"""

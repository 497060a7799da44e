"""Outages of the users' requests, and what each fault cost them. Each module builds on those before it.

history           the users' recorded operations, as one table
request_timeline  the requests of one name over time: by seconds, and exact where there is a history
symptoms          the seconds of a timeline in which requests failed or hung
periods           their exact or rounded begin and end
reconnects        whether the script may have caused an outage by how it reconnected
detection         the outages of a timeline after a disturbance, and whether it recovered
blackouts         faults during which no request succeeded
onsets            failures and hangs at any time, by stricter limits
silence           seconds without any sample, and whether the script or the server was the cause
stalls            streams that waited unusually long for data
witnesses         whether trouble in several names together was an outage
incidents         the outages that the requests alone show
impact            the outages by fault, and the unplanned rest, for the liveness check and the `recovery` threshold
figures           counts and response times around an outage
charts            the series and outage bands of the live page and the report
costs             outages.csv
"""

"""Outages of the users' requests, and what each fault cost them. Each module builds on those before it.

_history     the users' recorded operations, as one table
_timeline    the requests of one name over time: by seconds, and exact where there is a history
_symptoms    the seconds of a timeline in which requests failed or hung
_periods     their exact or rounded begin and end
reconnects   whether the script may have caused an outage by how it reconnected
_detection   the outages of a timeline after a disturbance, and whether it recovered
_blackouts   faults during which no request succeeded
_onsets      failures and hangs at any time, by stricter limits
_silence     seconds without any sample, and whether the script or the server was the cause
_stalls      streams that waited unusually long for data
_witnesses   whether trouble in several names together was an outage
_incidents   the outages that the requests alone show
impact       the outages by fault, and the unplanned rest, for the liveness check and the `recovery` threshold
_figures     counts and response times around an outage
_charts      the series and outage bands of the live page and the report
costs        outages.csv
"""

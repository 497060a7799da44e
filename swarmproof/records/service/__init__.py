"""What happened to the users: when they were not served, where they were redirected, and how their tasks ended.

Every client tells its user's `UserService` of replies, failures, pushes and redirects. That follows each route
separately, because pings can go on after the ticks have stopped. A quick reply on a working route only stores its time,
and overdue pushes are found once a second.

Workers know nothing of faults. They record *interruptions*, the periods in which a user did not get its replies or
pushes. Each is stored with the time of its user's previous one, so the judge can count distinct users without their
ids.
"""

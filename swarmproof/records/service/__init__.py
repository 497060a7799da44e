"""What happened to the users: when they were not served, where they were redirected, and where their requests failed.

These are the stored forms. `load.tracking.user_service` follows each user while it runs, and fills them.

Workers know nothing of faults. They record *interruptions*, the periods in which a user did not get its replies or
pushes. Each is stored with the time of its user's previous one, so the judge can count distinct users without their
ids.
"""

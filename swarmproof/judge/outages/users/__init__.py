"""What each fault did to the users, from their recorded interruptions. The timelines of names hide a small share.

background  which interruptions of a route are ordinary
fates       whether a fault caused an interruption, and what became of its users
lost_pushes the listeners whose pushes ceased, with or without a fault
progress    the redirects that only lead to a next step
totals      the users of each fault, and the bounds that they set on its recovery time
"""

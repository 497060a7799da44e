"""Whether one request name recovered from one fault, and why.

background_errors  whether a few failures among other outcomes mean anything
facts              what the passes over the requests record about the name
rule               the one function that turns these into a state and a reason
"""

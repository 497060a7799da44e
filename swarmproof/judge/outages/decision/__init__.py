"""Whether one request name recovered from one fault, and why.

background_errors  whether a few failures among other outcomes mean anything
doubts             what was seen that may or may not be an outage
facts              what the passes over the requests record about the name
passes             the passes themselves, in their order
spike_stages       the facts that only a load with scheduled spikes has
rule               the one function that turns these into a state and a reason
"""

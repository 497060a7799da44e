"""Gathers the facts on which `decision` rests.

passes        the passes over the requests of each name, in their order
closing       whether the requests after the last deadline are as good as those of the baseline
spike_stages  the facts that only a load with scheduled spikes has
"""

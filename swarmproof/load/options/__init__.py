"""The options of the load: what they are, how they reach Locust's parser and the workers, and how they are read.

`table` has one row for each option. A user module calls `offer` for those that it reads, and `value` to read one. The
supervisor imports this package too, so it imports Locust only when one of the names below is used.
"""

lazy from swarmproof.load.options.further_hosts import offer_further_hosts
lazy from swarmproof.load.options.offers import (
    OptionMistake,
    allow_workloads,
    carry_payloads_of,
    offer,
    offer_host,
    option_conflict,
    payload_bytes,
    store_options,
    value,
)
lazy from swarmproof.load.options.table import MAX_PAYLOAD_BYTES

__all__ = [
    "MAX_PAYLOAD_BYTES",
    "OptionMistake",
    "allow_workloads",
    "carry_payloads_of",
    "offer",
    "offer_further_hosts",
    "offer_host",
    "option_conflict",
    "payload_bytes",
    "store_options",
    "value",
]

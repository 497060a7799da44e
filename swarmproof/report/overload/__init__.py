"""Whether a system was overloaded, from its response times alone. It is only shown, and changes no verdict.

`detection` decides. `waits` tells whether all names wait alike, `evidence` whether throughput is at a ceiling, and
`flow` has the figures by second. `wording` words the result.
"""

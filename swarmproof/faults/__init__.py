"""Faults: their interface (`fault`), the built-in `kinds`, their `schedule`, and the engine in `scheduling`.

A fault that applies to only one product belongs in `systems`, and the means of causing one in `targets`.
"""

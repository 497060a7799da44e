"""What a person is shown of a history that is wrong.

From a finding to a few operations and one sentence:
"""

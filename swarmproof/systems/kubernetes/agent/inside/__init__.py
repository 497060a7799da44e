"""The agents' programs. They are sent to a Python in the pod, and use only the standard library.

Every effect is tied to the agent's process, so that the kernel undoes it however that process ends.
"""

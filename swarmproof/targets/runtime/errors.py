"""Errors of targets. Each message is one sentence that says what failed and how to fix it."""


class TargetError(Exception):
    """A system under test cannot be started, reached or healed. The text is shown to the user: one sentence."""


class TargetNotStarted(TargetError):
    """The process could not be started, or was gone before it was ready."""

    #: The node whose exit the message describes, if any.
    dead_node = ""


class TargetNotReady(TargetError):
    """The process runs and does not answer."""


class NoSuchTarget(TargetError):
    """A fault or a command names something that does not exist here."""

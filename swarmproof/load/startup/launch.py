"""How Locust is launched, beyond what a plan says: workers that the user starts, and a typed `locust` command."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from swarmproof.load.startup.bind_hosts import DEFAULT_BIND_HOST
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.ports import is_free

#: Locust's own default, so that `locust --worker` needs no port.
MASTER_PORT: Final = 5557


@dataclass(frozen=True)
class Launch:
    """The defaults are those of `swarmproof run`: every process is the supervisor's, and listens on loopback."""

    #: Workers that the user starts, in addition to those of the plan.
    expect_workers: int = 0
    master_bind_host: str = DEFAULT_BIND_HOST
    master_bind_port: int | None = None
    web_host: str = DEFAULT_BIND_HOST
    web_port: int | None = None
    #: The arguments of the `locust` command that started the main job; None for `swarmproof run`.
    arguments: Sequence[str] | None = None
    #: From the command line of `swarmproof run`: user classes, and the options of Locust and of the locustfile.
    classes: Sequence[str] = ()
    passed: Sequence[str] = ()
    stop_timeout_s: float = 0.0
    #: The options whose values the supervisor has taken from Locust's settings, each with its file or variable.
    from_settings: Mapping[str, str] = field(default_factory=dict)
    #: As in Locust, the load needs no run time: the script or Ctrl-C ends it.
    may_be_endless: bool = False
    #: Whether the plan's `users` is only Locust's default for a command line without -u.
    has_default_users: bool = False
    #: Options of `swarmproof run` that were given without importing the locustfile to see whether it defines them too.
    unchecked_flags: Sequence[str] = ()
    #: Whether the main job's user classes are chosen in the web UI, after its servers have started.
    has_class_picker: bool = False
    #: Whether it is `swarmproof try`.
    is_rehearsal: bool = False
    #: The number of users to which a search may raise those of the plan.
    most_users: int = 0
    #: False if something else decides about failed requests: a search, or `--exit-code-on-error 0`.
    has_default_limit: bool = True
    #: Whether it is one side of `swarmproof compare`, which starts the load, pauses it, and may end it.
    is_paired: bool = False

    @property
    def may_omit_classes(self) -> bool:
        """Whether the user may leave out the class that loads one of the targets."""
        return bool(self.classes) or self.has_class_picker or "--class-picker" in self.passed

    @property
    def is_main_job(self) -> bool:
        return self.arguments is not None

    @property
    def master_port(self) -> int:
        return self.master_bind_port or MASTER_PORT

    def check(self, *, web: bool, workers: int) -> None:
        """Refuse addresses that Locust could not listen on, before anything is started. Errors: TargetError."""
        if self.expect_workers or (workers and self.master_bind_port):
            _check_address("--master-bind", self.master_bind_host, self.master_port)
        elif self.master_bind_host != DEFAULT_BIND_HOST or self.master_bind_port:
            needed = "--master" if self.is_main_job else "--expect-workers"
            raise TargetError(f"--master-bind-host and --master-bind-port are for workers that you start; add {needed}")
        if web and self.web_port:
            _check_address("--web", self.web_host, self.web_port)


def _check_address(option: str, host: str, port: int) -> None:
    if not (0 < port < 1 << 16 and is_free(port, "" if host == "*" else host)):
        raise TargetError(
            f"cannot listen on {host}:{port}: it is in use, or not an address of this machine; "
            f"choose another with {option}-host and {option}-port"
        )

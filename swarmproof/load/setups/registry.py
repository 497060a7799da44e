"""The setups that the script has declared, and their values in this process."""

from collections.abc import Callable
from typing import Any, Final, Protocol

from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.load.setups.values import MAX_BYTES, NotPlain, decode, encode, hide_secrets


class SetupError(RuntimeError):
    """A setup is used wrongly. The message says how to fix that."""


class SetupCall(Protocol):
    """One execution of a setup's function. Its methods raise whatever the script raises."""

    #: Whether the function waits at its `yield`.
    needs_clean_up: bool

    def run(self) -> None:
        """Run the function up to its value, and store that with `SETUPS.store`."""

    def clean_up(self) -> None: ...

    def explain(self, error: BaseException, *, has_bodies: bool) -> str:
        """Return redacted lines with the error, its place in the script, and the request that led to it."""


class Setup[T]:
    """What `@setup` makes of a function. `prepare` takes Locust's environment."""

    def __init__(self, name: str, prepare: Callable[[Any], SetupCall], *, has_clean_up: bool) -> None:
        self.name, self.prepare, self.has_clean_up = name, prepare, has_clean_up

    def __call__(self, *arguments: object) -> T:
        """Return the value of the current test."""
        if arguments:
            raise SetupError(f"call {self.name}() without arguments: swarmproof gives a @setup its client")
        value: T = SETUPS.value_of(self.name)
        return value

    def __repr__(self) -> str:
        return f"<@setup {self.name}>"

    def __str__(self) -> str:
        """In `f"Bearer {token}"`, a text would only show as the server's 401."""
        raise SetupError(f"{self.name} is a @setup; write {self.name}() for its value")


class Setups:
    def __init__(self) -> None:
        self.declared: dict[str, Setup[Any]] = {}
        self.encoded: dict[str, bytes] = {}
        self._values: dict[str, Any] = {}
        #: Runs a setup that another one calls. It is set only while the setups run.
        self.run_now: Callable[[str], None] | None = None
        #: Called with `environment=` before the first setup of a test.
        self.before: list[Callable[..., None]] = []
        #: Called with the name and value of each setup. They refuse it with SetupError.
        self.checks: list[Callable[[str, Any], None]] = []

    @property
    def has_clean_up(self) -> bool:
        return any(setup.has_clean_up for setup in self.declared.values())

    def value_of(self, name: str) -> Any:
        if name not in self._values:
            if self.run_now is None or name not in self.declared:
                raise SetupError(
                    f"{name}() has no value, because its @setup has not run; declare it at the top of the master's "
                    "locustfile, and call it during the test, as in a task or on_start, not at import or init"
                )
            self.run_now(name)
        return self._values[name]

    def store(self, name: str, value: Any) -> None:
        """Keep what a setup's function has returned. Raises SetupError."""
        try:
            data = encode(value)
        except NotPlain as error:
            raise SetupError(
                f"its value {error}; return plain data: dicts, lists, strings, bytes, numbers, booleans and None"
            ) from None
        if (size := sum(map(len, (data, *self.encoded.values())))) > MAX_BYTES:
            raise SetupError(
                f"the setups' values have {size:,} bytes, and the limit is {MAX_BYTES >> 20} MiB; "
                "return only the fields that tasks need"
            )
        self._add(name, data)
        for check in self.checks:
            check(name, self._values[name])

    def replace(self, encoded: dict[str, bytes]) -> None:
        """Replace the values of the previous test."""
        self.encoded, self._values = {}, {}
        for name, data in encoded.items():
            self._add(name, data)

    def _add(self, name: str, data: bytes) -> None:
        self.encoded[name], self._values[name] = data, decode(data, is_read_only=True)
        if isinstance(value := self._values[name], str):
            remember_login(value)
        hide_secrets(name, value)


SETUPS: Final = Setups()

"""Observes which entries of a dict an invariant uses, for scripts that keep settings and counters in the same one."""

from collections.abc import Collection, Iterator, MutableMapping
from typing import Any


class WatchedDict(MutableMapping[Any, Any]):
    """Takes the place of the dict under `name` in `holder`, a dict or a class, until `remove` is called.

    Any use other than looking up one of `keys` counts as reading all of it, and puts the dict back.
    """

    def __init__(self, holder: Any, name: str, original: dict[Any, Any], keys: Collection[str]) -> None:
        self._holder, self._name, self._keys = holder, name, keys
        self.original = original
        self.looked_up: set[str] = set()
        self.is_wholly_read = False
        self._put(self)

    def remove(self) -> None:
        if (vars(self._holder) if isinstance(self._holder, type) else self._holder).get(self._name) is self:
            self._put(self.original)

    def _put(self, value: object) -> None:
        if isinstance(self._holder, type):
            setattr(self._holder, self._name, value)
        else:
            self._holder[self._name] = value

    def _whole(self) -> dict[Any, Any]:
        self.is_wholly_read = True
        self.remove()
        return self.original

    def _for_key(self, key: Any) -> dict[Any, Any]:
        if key not in self._keys:
            return self._whole()
        self.looked_up.add(key)
        return self.original

    def __getitem__(self, key: Any) -> Any:
        return self._for_key(key)[key]

    def get(self, key: Any, default: Any = None) -> Any:
        return self._for_key(key).get(key, default)

    def __contains__(self, key: object) -> bool:
        return key in self._for_key(key)

    def __setitem__(self, key: Any, value: Any) -> None:
        self._whole()[key] = value

    def __delitem__(self, key: Any) -> None:
        del self._whole()[key]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._whole())

    def __len__(self) -> int:
        return len(self._whole())

    def __repr__(self) -> str:
        return repr(self._whole())

    def __getattr__(self, name: str) -> Any:
        return getattr(self._whole(), name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """`isinstance` asks for it."""
        return type(self._whole())


def unwatched(value: Any) -> Any:
    return value.original if type(value) is WatchedDict else value

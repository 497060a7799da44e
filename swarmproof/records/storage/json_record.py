"""Typed access to a JSON object. A subclass of `JsonRecord` declares the keys as a dataclass declares its fields.

    class Feed(JsonRecord):
        file: str = ""
        rows: int = 0

    Feed(rows=3).to_json()                      # {"rows": 3}: only what was given
    Feed.from_json({"rows": "many"}).rows       # 0, and `damaged` is ["rows"]

A record is a view: it converts a value when the field is first read. Making one costs nothing, and the object keeps
its unknown keys and its order. A key of the object may get a new value, but a value must not be changed in place.

It does not use pydantic, which every Locust process would have to import.
"""

from collections.abc import Mapping, Sequence
from types import MappingProxyType, NoneType, UnionType
from typing import Annotated, Any, ClassVar, Final, Self, Union, dataclass_transform, get_args, get_origin

#: The default of a field that holds a mapping.
EMPTY: Final[Mapping[Any, Any]] = MappingProxyType({})
#: The default of a field whose None is stored as `null`. Elsewhere None means "no such key", and `null` is damage.
NULL: Final[Any] = object()
#: In `Annotated`: a number that the user chose, and that may be infinite or exceed `_LARGEST`.
ANY_SIZE: Final = object()

#: Times and counts end up in 64-bit arrays.
_LARGEST: Final = 2**63 - 1
#: What `_convert` returns for a value of the wrong type.
_WRONG: Final = object()


class _Field:
    """Reads one key of a record's object; a missing or damaged value gives the default."""

    def __init__(self, name: str, kind: Any, default: Any) -> None:
        self.name, self.kind = name, kind
        self.is_nullable = default is NULL
        self.default = None if self.is_nullable else default

    def __get__(self, record: JsonRecord | None, owner: type) -> Any:
        if record is None:
            return self
        stored = record._object.get(self.name)
        if (known := record._converted.get(self.name)) and known[0] is stored:
            return known[1]
        value = self.read(record._object, "", None)
        if value is not self.default:
            record._converted[self.name] = stored, value
        return value

    def __set__(self, record: JsonRecord, value: object) -> None:
        raise AttributeError(f"{type(record).__name__}.{self.name} is read-only")

    def read(self, whole: Mapping[str, Any], prefix: str, damaged: list[str] | None) -> Any:
        if self.name not in whole or (self.is_nullable and whole[self.name] is None):
            return self.default
        value = _read(self.kind, whole[self.name], prefix + self.name, damaged)
        return self.default if value is _WRONG else value


@dataclass_transform(kw_only_default=True, frozen_default=True)
class JsonRecord:
    """A JSON object with typed, read-only fields. It is false if the object is empty.

    Field types: `str`, `bool`, `int`, `float`, `Any`, another record, `Sequence[T]` (read as a tuple),
    `tuple[A, B]`, `Mapping[str, T]`, and unions of these. Every field needs a default.
    """

    _fields: ClassVar[dict[str, _Field]] = {}

    def __init_subclass__(cls) -> None:
        cls._fields = {name: _Field(name, kind, getattr(cls, name)) for name, kind in cls.__annotations__.items()}
        for name, field in cls._fields.items():
            setattr(cls, name, field)

    def __init__(self, **values: Any) -> None:
        if unknown := values.keys() - self._fields.keys():
            raise TypeError(f"{type(self).__name__} has no field {min(unknown)!r}")
        self._object: Mapping[str, Any] = {
            name: _plain(value) for name, value in values.items() if value is not None or self._fields[name].is_nullable
        }
        #: By field, the stored value and the result of its conversion, whose cost grows with its size.
        self._converted: dict[str, tuple[Any, Any]] = {}

    @classmethod
    def from_json(cls, whole: Mapping[str, Any]) -> Self:
        """Return a view of a parsed JSON object, which is not copied."""
        record = cls.__new__(cls)
        record._object, record._converted = whole, {}
        return record

    def to_json(self) -> dict[str, Any]:
        """Return the keys that were given or read, including unknown and damaged ones."""
        return dict(self._object)

    def without_empty(self) -> Self:
        """Return a record without the keys whose value is false, zero or empty."""
        return self.from_json({key: value for key, value in self._object.items() if value})

    @property
    def damaged(self) -> list[str]:
        """The paths of all values that have the wrong type, such as `load.lost_workers[0]`."""
        found: list[str] = []
        self._find_damage("", found)
        return found

    def _find_damage(self, prefix: str, damaged: list[str]) -> None:
        for field in self._fields.values():
            field.read(self._object, prefix, damaged)

    def __or__(self, newer: Self) -> Self:
        """Return a record with the keys of both. Those of `newer` win, as with dictionaries."""
        return self.from_json({**self._object, **newer._object})

    def __bool__(self) -> bool:
        return bool(self._object)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, type(self)) and self._object == other._object

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self._object!r})"


def _plain(value: Any) -> Any:
    if isinstance(value, JsonRecord):
        return value.to_json()
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    return [_plain(item) for item in value] if isinstance(value, list | tuple) else value


def _read(kind: Any, value: Any, path: str, damaged: list[str] | None) -> Any:
    """Convert `value`, and add to `damaged` the paths of whatever has the wrong type in it."""
    converted = _convert(kind, value, path, damaged)
    if converted is _WRONG and damaged is not None:
        damaged.append(path)
    return converted


def _convert(kind: Any, value: Any, path: str, damaged: list[str] | None) -> Any:
    """Return `value` as `kind`, or `_WRONG`. A sequence or mapping loses only its wrong items."""
    origin, parts = get_origin(kind), get_args(kind)
    if origin is None:
        return _convert_simple(kind, value, path, damaged)
    if origin is Annotated:
        return value if _is_number(parts[0], value) else _WRONG
    if origin in (Union, UnionType):
        options = (_convert(part, value, path, damaged) for part in parts if part is not NoneType)
        return next((option for option in options if option is not _WRONG), _WRONG)
    if origin is Mapping and isinstance(value, Mapping):
        entries = ((key, _read(parts[1], item, f"{path}.{key}", damaged)) for key, item in value.items())
        return {key: item for key, item in entries if item is not _WRONG}
    if origin is Mapping or not isinstance(value, list | tuple):
        return _WRONG
    if origin is Sequence:
        items = (_read(parts[0], item, f"{path}[{index}]", damaged) for index, item in enumerate(value))
        return tuple(item for item in items if item is not _WRONG)
    fixed = tuple(_convert(part, item, path, None) for part, item in zip(parts, value, strict=False))
    return fixed if len(value) == len(parts) and _WRONG not in fixed else _WRONG


def _convert_simple(kind: Any, value: Any, path: str, damaged: list[str] | None) -> Any:
    if kind is Any:
        return value
    if kind in (int, float):
        return value if _is_number(kind, value) and abs(value) <= _LARGEST else _WRONG
    if not issubclass(kind, JsonRecord):
        return value if isinstance(value, kind) else _WRONG
    if not isinstance(value, Mapping):
        return _WRONG
    record = kind.from_json(value)
    if damaged is not None:
        record._find_damage(f"{path}.", damaged)
    return record


def _is_number(kind: type, value: Any) -> bool:
    """Whole numbers count as floats. Booleans and NaN, which passes every limit, count as neither."""
    return isinstance(value, int | kind) and not isinstance(value, bool) and value == value  # noqa: PLR0124

"""The texts, numbers and booleans that a schema allows."""

import base64
import math
import re
import string
from collections.abc import Iterator
from fractions import Fraction
from itertools import groupby
from typing import Any, Final

from swarmproof.commands.new.api import patterns
from swarmproof.commands.new.api.description import Node, mapping, members, number, sequence, text
from swarmproof.commands.new.api.refusals import is_address, names_id, names_mailbox, singular, words
from swarmproof.workloads.resources.templates import TEXT, UUID, Text

_MAX_CHARS: Final = 300
#: A random text with fewer possible values might equal that of an existing object.
_MIN_RANDOM_VALUES: Final = 10**8
#: What a pattern must allow to be taken as allowing every TEXT, or every UUID.
_TEXT_SAMPLES: Final = ("sp0123456789", "spabcdefabcd", "spa1b2c3d4e5")
_UUID_SAMPLES: Final = ("01234567-89ab-4cde-8f01-23456789abcd", "fedcba98-7654-4321-b0fe-dcba98765432")
#: RFC 2606 reserves the domain, so no mail reaches anybody. Common validators refuse `.invalid` and `.test`.
MAILBOX: Final = Text(12, suffix="@example.com")

#: By the format's letters in lowercase.
_BY_FORMAT: Final = {
    "date": ("2031-01-02", "2031-01-03"),
    **dict.fromkeys(("datetime", "googledatetime"), ("2031-01-02T03:04:05Z", "2031-01-03T03:04:05Z")),
    **dict.fromkeys(("datetimelocal", "localdatetime"), ("2031-01-02T03:04:05", "2031-01-03T03:04:05")),
    **dict.fromkeys(("time", "partialtime", "timelocal"), ("03:04:05", "04:05:06", "03:04:05Z")),
    "duration": ("PT1H", "PT2H"),
    "googleduration": ("60s", "120s"),
    **dict.fromkeys(("byte", "base"), tuple(base64.b64encode(one).decode() for one in (b"swarmproof", b"proof"))),
    **dict.fromkeys(("color", "hexcolor"), ("#00aabb", "#00bbcc", "00aabb", "00bbcc")),
    **dict.fromkeys(("json", "jsonstring"), ("{}",)),
    "jsonpointer": ("/a", "/b"),
}
#: A date or time with such a name gets later values than the others.
_ENDS: Final = frozenset("end ended finish stop until till to out due deadline expire expiry expiration".split())  # noqa: SIM905
#: The formats of numbers that are sent as strings.
_NUMERIC: Final = frozenset({"int", "uint", "integer", "long", "bigint", "decimal", "double", "float", "number"})
#: Examples are free to be commands, so only those with these characters are sent.
_HARMLESS: Final = re.compile(r"[\w #+.,:/-]{1,64}")
#: For an integer that may be the id of an object that the description lacks, such as `ticket`.
_UNUSED_ID: Final = 1_987_654_321
_QUANTITIES: Final = frozenset(
    "age amount capacity count day duration height length level limit max min minute position price priority quantity "  # noqa: SIM905
    "balance cost delay depth index interval num percent qty rate salary sort threshold ttl "
    "rank rating score second size slot stock time timeout total value version weight width year".split()
)
#: Of those, the ones that may identify an object, as the year of a budget does.
_ORDINALS: Final = frozenset({"day", "index", "num", "level", "position", "rank", "slot", "version", "year"})


def format_of(schema: Node) -> str:
    declared = text(schema.get("format"))
    return declared and re.sub(r"[^a-z]", "", declared.lower()).replace("guid", "uuid")


def is_numeric(schema: Node) -> bool:
    return schema["type"] in ("integer", "number") or format_of(schema) in _NUMERIC


def is_listed(schema: Node) -> bool:
    return "const" in schema or bool(sequence(schema.get("enum")))


def listed(schema: Node) -> list[Any]:
    """Return the members of an enumeration that may be sent: the default first, and those that mean none last."""
    given = [schema["const"]] if "const" in schema else sequence(schema.get("enum"))
    found = dict.fromkeys(_as_declared(schema, one) for one in given if _is_sendable(one, is_listed=True))
    return sorted(found, key=lambda one: (is_blank(one), one != schema.get("default")))


def is_blank(value: Any) -> bool:
    """Protocol buffers begin each enumeration with a member that stands for a missing value."""
    return isinstance(value, str) and (not value or value.lower().endswith("unspecified"))


def examples(schema: Node) -> list[Any]:
    """Return the default and the examples of a schema or a parameter, as far as they are valid and harmless."""
    named = [mapping(one).get("value") for _, one in members(schema.get("examples"))]
    given = [*map(schema.get, ("default", "example", "x-example")), *sequence(schema.get("examples"))[:2], *named[:2]]
    found = dict.fromkeys(_as_declared(schema, one) for one in given if _is_sendable(one))
    return [one for one in found if not isinstance(one, str) or (_HARMLESS.fullmatch(one) and _fits(schema, one))]


def numbers(schema: Node) -> list[Any]:
    """Return up to two numbers within the bounds, as near to 1 as they can be."""
    low, is_above = _bound(schema, "minimum", "exclusiveMinimum", 1)
    high, is_below = _bound(schema, "maximum", "exclusiveMaximum", -1)
    step = Fraction(str(abs(number(schema.get("multipleOf"), 0))))
    steps = [Fraction(step.numerator or 1)]  # the smallest whole multiple
    if schema["type"] != "integer":
        steps += [step] if step else [Fraction(1, 4), abs(high - low) / 4 or abs(low) or Fraction(1)]
    best: list[Fraction] = []
    for step in steps:
        first = math.floor(low / step) + 1 if is_above else math.ceil(low / step)
        last = math.ceil(high / step) - 1 if is_below else math.floor(high / step)
        start = min(max(1, first), last)
        best = max(best, [n * step for n in (start, start + 1, start - 1) if first <= n <= last][:2], key=len)
    found = [int(one) if one.denominator == 1 else float(one) for one in best]
    if schema["type"] != "string":
        return found
    # A decimal column answers with all its places.
    places = re.search(r"\\\.\\d\{(?:\d,)?(\d)\}", text(schema.get("pattern")))
    spelled = [f"{one:.{places[1]}f}" if places else str(one) for one in found]
    return [one for one in spelled if _fits(schema, one)]


def can_refer(schema: Node, name: str) -> bool:
    """Return whether a member is the id of another object, provided that a resource has its name."""
    is_id = names_id(name) or schema["type"] == "integer" or format_of(schema) in ("uuid", "irireference")
    return is_id and schema["type"] not in ("object", "array") and not is_listed(schema) and not schema.get("readOnly")


def may_be_id(schema: Node, name: str) -> bool:
    """Return whether nothing shows that an integer is a quantity. A small id would be that of somebody's object."""
    said = words(name)
    is_count = not _QUANTITIES.isdisjoint(map(singular, said)) or any(word != singular(word) for word in said[-1:])
    is_described = any(schema.get(key) is not None for key in ("maximum", "exclusiveMaximum", "multipleOf", "default"))
    return schema["type"] == "integer" and not is_count and not is_described


def unused_ids(schema: Node) -> list[Any]:
    return numbers(schema | {"minimum": max(_UNUSED_ID, number(schema.get("minimum"), 0))})[:1]


def may_identify(name: str, value: Any) -> bool:
    said = set(map(singular, words(name)))
    if isinstance(value, str):
        return not said & {"color", "colour"}
    return type(value) in (int, float) and value < _UNUSED_ID and not said & (_QUANTITIES - _ORDINALS)


def takes_text(schema: Node, name: str) -> bool:
    """Return whether it allows every TEXT."""
    is_special = is_listed(schema) or is_numeric(schema) or format_of(schema) == "uuid" or _formatted(schema, name)
    return schema["type"] in ("string", "") and not is_special and all(_fits(schema, one) for one in _TEXT_SAMPLES)


def takes_mailbox(schema: Node, name: str) -> bool:
    is_text = schema["type"] in ("string", "") and not is_listed(schema)
    return is_text and names_mailbox(name) and _fits(schema, MAILBOX())


def texts(schema: Node, name: str) -> list[Any]:
    """Return what to try for a string, in order: a maker of new texts if there is one, and then constants."""
    if format_of(schema) == "uuid":
        return [UUID]
    if formatted := [one for one in _formatted(schema, name) if _fits(schema, one)]:
        return list(dict.fromkeys([formatted[0], *examples(schema), *formatted[:0:-1]]))
    if all(_fits(schema, one) for one in _TEXT_SAMPLES):
        return [TEXT, *examples(schema)]
    if "-" in text(schema.get("pattern")) and all(_fits(schema, one) for one in _UUID_SAMPLES):
        return [UUID]
    fresh = next(filter(None, (_maker(schema, shape) for shape in _shapes(schema))), None)
    return [*filter(None, [fresh]), *constant_texts(schema, name)]


def constant_texts(schema: Node, name: str) -> list[str]:
    """Return up to two."""
    found = [one for one in _formatted(schema, name) if _fits(schema, one)]
    found += [one for one in examples(schema) if isinstance(one, str)]
    for shape in _shapes(schema):
        if len(set(found)) >= 2:
            break
        found += [one for one in _samples(shape) if _fits(schema, one) and _is_sendable(one)]
    return list(dict.fromkeys(found))[:2]


def _formatted(schema: Node, name: str) -> tuple[str, ...]:
    if words(name)[-1:] in (["color"], ["colour"]):
        return _BY_FORMAT["color"]
    is_encoded = "base64" in name.lower() or schema.get("contentEncoding") == "base64"
    found = _BY_FORMAT.get("byte" if is_encoded else format_of(schema), ())
    if _ENDS.isdisjoint(map(singular, words(name))):
        return found
    return tuple(re.sub(r"^0(?=\d:)", "1", value).replace("-01-0", "-01-1") for value in found)


def _shapes(schema: Node) -> Iterator[list[str]]:
    shortest, longest = number(schema.get("minLength"), 0), number(schema.get("maxLength"), _MAX_CHARS)
    length = int(min(max(shortest, len(_TEXT_SAMPLES[0])), longest, _MAX_CHARS))
    for chars in (string.ascii_lowercase, string.ascii_uppercase, string.digits[1:]) if length > 0 else ():
        yield [chars] * length
    yield from patterns.shapes(text(schema.get("pattern")), _MAX_CHARS)


def _samples(shape: list[str]) -> list[str]:
    return ["".join(chars[place % len(chars)] for chars in shape) for place in (1, 2, 0, -1)]


def _maker(schema: Node, shape: list[str]) -> Text | None:
    """Make the richest run of like positions random."""
    runs = [(chars, len(list(run))) for chars, run in groupby(shape)]
    place = max(range(len(runs)), key=lambda index: len(runs[index][0]) ** runs[index][1])
    (chars, length), start = runs[place], sum(count for _, count in runs[:place])
    sample = _samples(shape)[0]
    prefix, suffix = sample[:start], sample[start + length :]
    tests = (prefix + middle + suffix for middle in _samples([chars] * length))
    if len(chars) ** length < _MIN_RANDOM_VALUES or not all(_fits(schema, one) and _is_sendable(one) for one in tests):
        return None
    return Text(length, chars=chars, prefix=prefix, suffix=suffix)


def _fits(schema: Node, value: str) -> bool:
    has_room = number(schema.get("minLength"), 0) <= len(value) <= number(schema.get("maxLength"), math.inf)
    return has_room and patterns.allows(text(schema.get("pattern")), value)


def _bound(schema: Node, inclusive: str, exclusive: str, sign: int) -> tuple[Fraction, bool]:
    """Return the tighter bound, and whether it is excluded. In OpenAPI 3.0, `exclusive` is a flag for `inclusive`."""
    far = -sign * 2**53
    bound, is_excluded = max(
        (sign * number(schema.get(inclusive), far), schema.get(exclusive) is True),
        (sign * number(schema.get(exclusive), far), True),
    )
    return sign * Fraction(str(bound)), is_excluded


def _is_sendable(value: Any, *, is_listed: bool = False) -> bool:
    """Return whether a constant may enter a request and the locustfile."""
    if isinstance(value, str):
        return len(value) <= _MAX_CHARS and not is_address(value, is_listed=is_listed)
    return isinstance(value, bool) or number(value, math.inf) != math.inf


def _as_declared(schema: Node, value: Any) -> Any:
    """Authors forget the quotes around `1`, and generators add them."""
    if schema["type"] == "string" and not isinstance(value, str):
        return str(value).lower()
    if schema["type"] in ("integer", "number") and isinstance(value, str) and number(value, math.inf) != math.inf:
        return int(float(value)) if float(value).is_integer() else float(value)
    return value

"""Lets a function that takes a `JsonRecord` be called with the dictionary that it took up to 0.2.0."""

import functools
import inspect
from collections.abc import Callable, Mapping
from typing import Any

from swarmproof.records.storage.json_record import JsonRecord


def accepting_dictionaries(function: Callable[..., Any]) -> Callable[..., Any]:
    signature = inspect.signature(function)
    records = {
        name: parameter.annotation
        for name, parameter in signature.parameters.items()
        if isinstance(parameter.annotation, type) and issubclass(parameter.annotation, JsonRecord)
    }

    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        bound = signature.bind(*arguments, **keywords)
        for name, record in records.items():
            if not isinstance(value := bound.arguments[name], record):
                bound.arguments[name] = record.from_json(value if isinstance(value, Mapping) else {})
        return function(*bound.args, **bound.kwargs)

    return call

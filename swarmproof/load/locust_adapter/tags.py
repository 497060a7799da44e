"""The tags of a locustfile's tasks."""

import difflib
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from swarmproof.load.locust_adapter.environment.parts import available_classes

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment


def are_tasks_filtered(environment: Environment) -> bool:
    """Whether Locust has selected the tasks by their tags. It does so once, when the first test starts."""
    return bool(getattr(environment, "_tasks_filtered", False))


def is_emptied_by_tags(environment: Environment, user_class: type[User]) -> bool:
    """Whether tags were given, and the class has no task left."""
    sources = (environment, environment.parsed_options)
    has_tags = any(getattr(source, name, None) for source in sources for name in ("tags", "exclude_tags"))
    return has_tags and are_tasks_filtered(environment) and not user_class.tasks


def unknown_tags(environment: Environment, given: Sequence[str]) -> Iterator[str]:
    """Yield one sentence for each given tag that no task has."""
    classes = [*environment.user_classes, *available_classes(environment).values()]
    known = sorted(_tags(classes)) if given else []
    for tag in (tag for tag in given if tag not in known):
        hint = "".join(f"did you mean {similar}? " for similar in difflib.get_close_matches(tag, known, 1))
        yield f"no task has the tag {tag!r}; {hint}the tags are: {', '.join(known) or 'none'}"


def _tags(classes: Iterable[Any]) -> set[str]:
    """Return the tags of all tasks, also those in task sets, which may refer to each other."""
    tags: set[str] = set()
    seen: set[int] = set()
    waiting = list(classes)
    while waiting:
        if id(item := waiting.pop()) not in seen:
            seen.add(id(item))
            tags.update(getattr(item, "locust_tag_set", ()))
            waiting += getattr(item, "tasks", ())
    return tags

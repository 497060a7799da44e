"""Which files a test module may depend on. Tests start most of their support as programs, so this reads their text.

A module uses the files in tests/ that it imports or names, the folders that it reaches from `__file__`, and each
conftest.py and __init__.py above it. It uses the manual, the benchmarks or tests/field if it mentions them. Every test
depends on all other files, including the support files that no test is seen to use.
"""

import hashlib
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cache, cached_property
from pathlib import Path, PurePosixPath

from scripts.release_check import FUNCTION_RECORD, is_manual

_CONFTEST = "tests/conftest.py"
_TEST_MODULE = re.compile(r"tests/(.*/)?test_\w+\.py")
_MODULE_NAME = re.compile(r"\b(tests(?:[./]\w+)*)(?: import (\([^)]*|.*))?")
#: These name modules without using them.
_NO_USE = re.compile(r'\A"""[\s\S]*?"""|^ *#.*|register_assert_rewrite\(.*', re.MULTILINE)
_FILE_NAME = re.compile(r"[\w-]+\.\w+")
#: A script finds the modules in its folder by their bare names.
_IMPORT = re.compile(r"\b(?:import|from) (\w+)")
#: A folder near the module, unless only one file in it is meant.
_FOLDER = re.compile(
    r"""__file__\)(?:\.resolve\(\))?+(?:\.parents\[(\d)\]|\.parent\b|(?=\.with_))"""
    r"""(?!(?:\.with_name\(| / )"[\w/]+\.\w+")(?:(?:\.with_name\(| / )"([\w/]+)")?"""
)
_MENTIONS = {
    "manual": re.compile(r"\bdocs\b|\.md\b|\bscripts(\.| import)"),
    "benchmarks": re.compile(r"\bbenchmarks\b"),
    "tests/field": re.compile(r"\btests[./]field\b"),
    "tests": re.compile(r'"tests"\)[\s\S]{0,60}rglob'),
}


def _part_of(name: str) -> str:
    if _TEST_MODULE.fullmatch(name):
        return "tests"
    if is_manual(name):
        return "manual"
    return next((folder for folder in _MENTIONS if name.startswith(f"{folder}/")), "common")


def _folder_of(name: str) -> str:
    return name.rpartition("/")[0] + "/"


class Sources:
    """The files that git tracks under `root`, as they are on the disk."""

    def __init__(self, root: Path, with_untracked: bool = False) -> None:
        command = ["git", "ls-files", "-z", "--cached", *(["--others", "--exclude-standard"] if with_untracked else [])]
        listed = set(subprocess.check_output(command, cwd=root, text=True).split("\0")) - {FUNCTION_RECORD}
        self._contents = {name: (root / name).read_bytes() for name in listed if (root / name).is_file()}
        self._parts: dict[str, set[str]] = defaultdict(set)
        for name in self._contents:
            self._parts[_part_of(name)].add(name)
        self._modules = set(filter(_TEST_MODULE.fullmatch, self._contents))
        self._support = self._parts["tests"] - self._modules
        self._test_folders = set(map(_folder_of, self._modules))
        self._by_file_name: dict[str, set[str]] = defaultdict(set)
        for name in self._support:
            self._by_file_name[PurePosixPath(name).name].add(name)
        self.key_of, self._named_in = cache(self._key_of), cache(self._find_names)
        self._mentions_in = cache(self._find_mentions)

    def modules_using(self, name: str) -> set[str]:
        """Return the test modules that use this file of tests/, or that import this module of the product."""
        if not name.startswith("tests/"):
            dotted = f"{name.removesuffix('.py').replace('/', '.')} import ".encode()
            return {module for module in self._modules if dotted in self._contents[module]}
        return {module for module, used in self._uses.items() if name in used}

    @cached_property
    def _uses(self) -> dict[str, set[str]]:
        return {module: self._used_by([module, _CONFTEST]) for module in self._modules}

    def _key_of(self, module: str) -> str:
        """Return a digest of all that the tests in this file may depend on."""
        used = self._used_by([module])
        parts = {part for name in used for part in self._mentions_in(name)}
        return self._common + self._digest(used.union(*(self._parts[part] for part in parts)))

    @cached_property
    def _common(self) -> str:
        unused = self._support - self._used_by(self._modules)
        return self._digest(self._parts["common"] | unused | self._used_by([_CONFTEST]))

    def _digest(self, names: Iterable[str]) -> str:
        parts = (name.encode() + hashlib.sha256(self._contents[name]).digest() for name in sorted(names))
        return hashlib.sha256(b"".join(parts)).hexdigest()[:12]

    def _used_by(self, files: Iterable[str]) -> set[str]:
        found, waiting = set[str](), list(files)
        while waiting:
            if (name := waiting.pop()) in self._contents and name not in found:
                found.add(name)
                waiting += self._named_in(name)
        return found

    def _find_mentions(self, name: str) -> set[str]:
        text = self._contents[name].decode(errors="replace")
        return {part for part, mention in _MENTIONS.items() if mention.search(text)}

    def _find_names(self, name: str) -> set[str]:
        path, text = PurePosixPath(name), self._contents[name].decode(errors="replace")
        text = _NO_USE.sub("", text)
        found = {f"{folder}/__init__.py" for folder in path.parents}
        if name in self._modules:
            found |= {f"{folder}/conftest.py" for folder in path.parents} - {_CONFTEST}
        for dotted, imported in _MODULE_NAME.findall(text):
            stem = dotted.removesuffix(".py").replace(".", "/")
            members = ("__init__", *["__main__"] * ("/" not in dotted), *re.findall(r"\w+", imported))
            found |= {f"{stem}.py", *(f"{stem}/{member}.py" for member in members)}
        found |= {f"{path.parent}/{module}.py" for module in _IMPORT.findall(text)}
        for file_name in set(_FILE_NAME.findall(text)) - {"__init__.py", "conftest.py"}:
            namesakes = self._by_file_name.get(file_name, set())
            is_beside = (beside := f"{path.parent}/{file_name}") in namesakes and f"/{file_name}" not in text
            found |= {beside} if is_beside else namesakes
        return found.union(self._in_folders(path, text))

    def _in_folders(self, path: PurePosixPath, text: str) -> Iterator[str]:
        for levels, below in _FOLDER.findall(text):
            folder = f"{path.parents[min(int(levels or 0), len(path.parents) - 1)] / below}/"
            inside = [name for name in self._support if name.startswith(folder)]
            # A folder with test modules is not data of the one above it.
            yield from (name for name in inside if _folder_of(name) not in self._test_folders - {folder})

"""Chooses the files that workers in pods and workers with the fleet key get, and packs them.

They get the locustfiles, the user's modules that these import, the files that they read while they are imported or
name in a string, the folders and patterns that they name, and the plan's `files`. Feeds stay here, because
the master hands out their rows. So do the files that Git ignores, unless the script is known to read them.
"""

import ast
import glob
import io
import os
import re
import zipfile
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.fleet_key import KEY_VARIABLE
from swarmproof.core.listing import name_some
from swarmproof.core.portable.text import relative_path
from swarmproof.load.fleet.joining.archive import BUILT_IN, MAX_BYTES, MAX_FILES
from swarmproof.load.fleet.joining.ignored import ignored_among
from swarmproof.load.fleet.joining.source_names import FileUses, groups_in, strings_in, top_level_imports, variables_in
from swarmproof.load.startup.arguments import LocustfileInfo
from swarmproof.load.startup.used_files import is_built_in, is_installed
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.targets.runtime.errors import TargetError

#: Every worker has its own values of these.
MACHINE_VARIABLES: Final = frozenset({"HOME", "PATH", "HOSTNAME", "PWD", "PYTHONPATH", KEY_VARIABLE})
NAMES_SHOWN: Final = 12
IGNORED: Final = "ignored by Git"
FEED: Final = "a feed"
TOO_LARGE: Final = "too large"
_SNIFFED_BYTES: Final = 64 * 1024
_KUBECONFIG: Final = (
    re.compile(rb'(?m)(^|")clusters"?:'),
    re.compile(rb'(?m)(^|")contexts"?:'),
)
_PRIVATE_KEY: Final = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY")
_SECRET_NAME: Final = re.compile(r"(?i)secret|credential|\.(env|key|p12|pfx|jks|tfstate)$")


@dataclass(frozen=True)
class Bundle:
    """The packed files. `cwd`, `locustfiles` and `import_path` are relative to the top of the archive."""

    archive: bytes
    cwd: str
    locustfiles: Sequence[str]
    import_path: Sequence[str]
    #: The size of each file in bytes, by its path from the working directory.
    sizes: Mapping[str, int]
    #: Files that the script seems to use and does not get, each with the reason.
    withheld: Mapping[str, str]
    #: The environment variables that the script reads by name.
    variables: Sequence[str]
    #: Those of `withheld` that the plan's `files` can send.
    optional: Sequence[str] = ()

    def describe(self) -> str:
        return f"{name_some(list(self.sizes), NAMES_SHOWN)} ({-(-sum(self.sizes.values()) // 1024):,} KiB)"

    def describe_withheld(self) -> str:
        return name_some([f"{name} ({reason})" for name, reason in self.withheld.items()], NAMES_SHOWN)

    def unsent_variables(self, sent: Iterable[str]) -> list[str]:
        """Return the variables of this process that the script reads, and that are not among those `sent`."""
        known = MACHINE_VARIABLES.union(sent)
        return [name for name in self.variables if name in os.environ and name not in known]


def make_bundle(
    locustfiles: Sequence[Path], info: LocustfileInfo, folder: Path, extra: Sequence[str], words: Iterable[str]
) -> Bundle:
    """Errors: TargetError.

    `extra` are the plan's `files`, relative to `folder`. `words` are the values of options and variables, which may
    name files too.
    """
    choice = _Choice(locustfiles, folder)
    for file in locustfiles:
        choice.add_module(file)
    for module, root in info.modules.items():
        choice.add_module(Path(module), Path(root))
    choice.add_data(map(Path, info.opened))  # before the feeds are known: a worker's import needs these in any case
    choice.note_feeds(map(Path, info.feeds))
    for pattern in extra:
        choice.add_pattern(pattern)
    choice.add_data(path for word in words if "." in word or "/" in word for path in _places(word, folder))
    choice.add_named()
    return choice.pack()


def bundle_of_locustfiles(locustfiles: Sequence[Path]) -> Bundle:
    """Pack no more than Locust's `-f -` would send. Errors: TargetError."""
    choice = _Choice(locustfiles, Path())
    for file in locustfiles:
        if not is_built_in(file):
            choice.add(file)
    return choice.pack()


def words_in(values: Iterable[object]) -> list[str]:
    """Return the parts of options, arguments and variables that may name a file."""
    texts = (str(one) for value in values for one in (value if isinstance(value, list) else [value]))
    return [part for text in texts for part in {text, text.partition("=")[2]}]


def imported_packages(locustfile: Path) -> set[str]:
    """The top-level names that a locustfile and its modules import, except those of these modules. It is not run."""
    choice = _Choice([_absolute(locustfile)], Path())
    choice.add_module(_absolute(locustfile))
    return choice.packages


class _Folder(NamedTuple):
    """What the files of a folder have in common. Finding it out for each would take seconds."""

    is_in_project: bool
    #: Its path within the project.
    parts: tuple[str, ...]
    is_installed: bool
    why_never: str


class _Choice:
    def __init__(self, locustfiles: Sequence[Path], folder: Path) -> None:
        self._locustfiles, self._folder, self._cwd = locustfiles, _absolute(folder), Path.cwd()
        homes = [file.parent for file in locustfiles if not is_built_in(file)]
        #: Where Locust and Python look for the user's modules.
        self._roots = dict.fromkeys([*homes, self._cwd])
        self._roots |= dict.fromkeys(map(_absolute, filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))))
        checkouts = [one for home in homes for one in home.parents if (one / ".git").exists()]
        #: Data files outside these folders belong to this machine, and not to the test.
        self._projects = [one for one in (*homes, self._folder, self._cwd, *checkouts[:1]) if one != one.parent]
        self._files: dict[Path, int] = {}
        self._size_bytes = 0
        self._scanned: set[Path] = set()
        #: The paths in the modules' source: all, those that are read, and those of feeds.
        self._named: list[Path] = []
        self._read: list[Path] = []
        self._named_feeds: list[Path] = []
        self._feeds: set[tuple[int, int]] = set()
        self._optional: set[Path] = set()
        self._folders: dict[Path, _Folder] = {}
        self._withheld: dict[Path, str] = {}
        self._variables: set[str] = set()
        self.packages: set[str] = set()
        #: The folders and patterns that the modules name, each with a folder to which it may be relative.
        self._groups: dict[tuple[Path, str], None] = {}

    def add_pattern(self, pattern: str) -> None:
        """A file that is named exactly is sent even if it looks like a secret, such as a client's key."""
        path = _absolute(self._folder / pattern)
        if path.exists() and (reason := _why_never(path)):
            raise TargetError(f"the workers' `files`: {pattern} is {reason}, which workers never get")
        if path.is_file():
            self.add(path)
            return
        matches = [path] if path.is_dir() else glob.glob(pattern, root_dir=self._folder, recursive=True)
        found = [file for match in matches for file in _files_in(_absolute(self._folder / match))]
        if not found:
            raise TargetError(f"the workers' `files`: there is no file {pattern} in {self._folder}")
        for file in found:
            self._add_unless_secret(file)

    def add_module(self, file: Path, root: Path | None = None) -> None:
        """Add a module with what it imports and names. `root` is the entry of the import path that has it."""
        if file in self._scanned or is_built_in(file) or (is_installed(file) and file not in self._locustfiles):
            return
        self._scanned.add(file)
        self.add(file)
        self._roots |= dict.fromkeys([root] if root else [])
        try:
            tree = ast.parse(file.read_bytes())
        except OSError, SyntaxError, ValueError:
            return  # a compiled module; or Locust reports it
        self._variables.update(variables_in(tree))
        self.packages.update(name for name in top_level_imports(tree) if not self._is_in_project(name))
        for module in list(self._imported_by(tree, file)):
            self.add_module(module)
        uses, named = FileUses(tree), [text for text in strings_in(tree) if "." in text or "/" in text]
        for paths, texts in (self._named, named), (self._read, sorted(uses.read)), (self._named_feeds, uses.feeds):
            paths.extend(path for text in texts for path in _places(text, file.parent))
        self._groups |= dict.fromkeys((base, text) for text in groups_in(tree) for base in (self._cwd, file.parent))

    def note_feeds(self, files: Iterable[Path]) -> None:
        """Call it after the modules have been added."""
        self._feeds = {_identity(file) for file in (*files, *self._named_feeds) if os.path.isfile(file)}

    def add_named(self) -> None:
        """A group that exceeds the limits is left out, since it may be for output. A worker reports if it misses it."""
        groups = dict(self._files_of_groups())
        named = list(filter(self._is_data, self._named))
        ignored = ignored_among({*named, *(file for files in groups.values() for file in files)})
        self.add_data(self._read)
        self.add_data(named, ignored)
        for path, files in groups.items():
            before = dict(self._files), self._size_bytes
            try:
                self.add_data(files, ignored)
            except TargetError:
                (self._files, self._size_bytes), self._withheld[path] = before, TOO_LARGE

    def _files_of_groups(self) -> Iterator[tuple[Path, list[Path]]]:
        for base, text in self._groups:
            path = _absolute(base / text)
            is_inside = any(map(path.is_relative_to, self._projects))
            if is_inside and not any(one.is_relative_to(path) for one in self._projects):
                matches = [path] if os.path.isdir(path) else glob.glob(text, root_dir=base, recursive=True)
                yield path, [file for match in matches for file in _files_in(_absolute(base / match))]

    def add_data(self, files: Iterable[Path], ignored: Container[Path] = ()) -> None:
        for file in filter(self._is_data, files):
            self._add_unless_secret(file, is_ignored=file in ignored)

    def _is_data(self, file: Path) -> bool:
        if not (os.path.isfile(file) and (folder := self._folder_of(file)).is_in_project):
            return False
        return not (is_installed(file) if file.is_symlink() else folder.is_installed)

    def _folder_of(self, file: Path) -> _Folder:
        if (path := file.parent) not in self._folders:
            inner = [path.relative_to(one).parts for one in self._projects if path.is_relative_to(one)]
            parts = min(inner, key=len, default=())
            self._folders[path] = _Folder(bool(inner), parts, is_installed(path), _why_never(path))
        return self._folders[path]

    def _add_unless_secret(self, file: Path, *, is_ignored: bool = False) -> None:
        if file in self._files:
            return
        folder, head = self._folder_of(file), _head(file)
        is_special = file.is_symlink() or file.name == ".git" or _is_kubeconfig(head)
        if reason := _why_never(file) if is_special else folder.why_never:
            self._withheld[file] = reason
            return
        reason = FEED if _identity(file) in self._feeds else _why_private(file, (*folder.parts, file.name), head)
        if reason or is_ignored:
            self._withheld[file] = reason or IGNORED
            self._optional.add(file)
        else:
            self.add(file)

    def add(self, file: Path) -> None:
        size_bytes = file.stat().st_size
        self._size_bytes += size_bytes - self._files.get(file, 0)
        self._files[file] = size_bytes
        if len(self._files) > MAX_FILES or self._size_bytes > MAX_BYTES:
            largest = _shown(max(self._files, key=self._files.__getitem__))
            raise TargetError(
                f"workers can get at most {MAX_FILES} files and {MAX_BYTES >> 20} MiB, and the largest is {largest}; "
                "read large data with Feed, whose file stays here, or put it on the workers' machines or image"
            )

    def _is_in_project(self, name: str) -> bool:
        files = (root / file for root in self._roots for file in (f"{name}.py", f"{name}/__init__.py"))
        return any(os.path.isfile(file) and not is_installed(file) for file in files)

    def _imported_by(self, tree: ast.AST, file: Path) -> Iterator[Path]:
        """Unlike the import of the locustfile, this also finds the imports inside functions."""
        for node in ast.walk(tree):
            roots: Iterable[Path] = self._roots
            if isinstance(node, ast.Import):
                names = [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                names = [f"{node.module or ''}.{alias.name}".lstrip(".") for alias in node.names]
                roots = file.parents[node.level - 1 : node.level] if node.level else roots
            else:
                continue
            for root, parts in ((root, name.split(".")) for root in roots for name in names):
                for package in (root.joinpath(*parts[:depth]) for depth in range(1, len(parts) + 1)):
                    yield from filter(os.path.isfile, (package / "__init__.py", Path(f"{package}.py")))

    def pack(self) -> Bundle:
        """The files keep their places relative to each other and to the working directory."""
        try:
            top = os.path.commonpath([self._cwd, *(file.parent for file in self._files)])
        except ValueError as error:
            raise TargetError("the workers' files must be on the drive of the working directory") from error

        def in_archive(path: Path) -> str:
            return relative_path(path, top)

        archive = io.BytesIO()
        with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as packed:
            for file in self._files:
                try:
                    packed.write(file, in_archive(file))
                except OSError as error:
                    raise TargetError(f"cannot read {_shown(file)} for the workers: {error.strerror}") from error
        automatic = {self._cwd, *(file.parent for file in self._locustfiles)}
        roots = [root for root in self._roots if root not in automatic and root.is_relative_to(top)]
        return Bundle(
            archive.getvalue(),
            in_archive(self._cwd),
            [f"{BUILT_IN}{file.name}" if is_built_in(file) else in_archive(file) for file in self._locustfiles],
            [in_archive(root) for root in roots],
            {_shown(file): size for file, size in self._files.items()},
            {_shown(file): reason for file, reason in self._withheld.items() if file not in self._files},
            sorted(self._variables),
            sorted(map(_shown, self._optional.difference(self._files))),
        )


def _absolute(path: str | Path) -> Path:
    """Symbolic links are kept, because the script uses their names."""
    return Path(os.path.abspath(path))


def _places(text: str, beside: Path) -> list[Path]:
    return [_absolute(base / text.replace("\0", "")) for base in (Path(), beside)]


def _identity(file: Path) -> tuple[int, int]:
    """It is the same for every path to the file."""
    status = file.stat()
    return status.st_dev, status.st_ino


def _shown(file: Path) -> str:
    return relative_path(file)


def _files_in(path: Path) -> Iterator[Path]:
    if path.is_file():
        yield path
    for folder, folders, names in os.walk(path):
        folders[:] = sorted(name for name in folders if name != "__pycache__" and not _why_never(Path(folder, name)))
        yield from filter(Path.is_file, (Path(folder, name) for name in sorted(names)))


def _head(file: Path) -> bytes:
    with suppress(OSError), file.open("rb") as opened:
        return opened.read(_SNIFFED_BYTES)
    return b""


def _why_never(path: Path) -> str:
    """What the file or folder is, if not even the plan may send it; otherwise ""."""
    for place in {path, path.resolve()}:
        for folder in (place, *place.parents):
            if folder.name == "runs" and folder.parent == Path.cwd():
                return "part of the folder of runs"
            if folder.name == ".git":
                return "part of a Git repository's metadata"
            if (folder / "pyvenv.cfg").exists() and not Path.cwd().is_relative_to(folder):
                return "part of a virtual environment"
            if (folder / RUN_JSON).exists() and (folder / "nodes").is_dir():
                return "part of a run directory"
    return "a kubeconfig" if _is_kubeconfig(_head(path)) else ""


def _is_kubeconfig(head: bytes) -> bool:
    return b"clusters" in head and all(pattern.search(head) for pattern in _KUBECONFIG)  # the patterns are slow


def _why_private(file: Path, inner: Sequence[str], head: bytes) -> str:
    """Why the file is sent only if the plan names it; otherwise "". `inner` is its path within the project."""
    linked = file.resolve().parts[-2:] if file.is_symlink() else ()
    if any(part.startswith(".") for part in (*inner, *linked)):
        return "hidden"
    if _PRIVATE_KEY.search(head):
        return "a private key"
    return "possibly a secret" if any(map(_SECRET_NAME.search, (*inner, *linked))) else ""

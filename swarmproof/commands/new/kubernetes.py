"""A first plan for Kubernetes manifests: a fresh namespace, load on one Service, and one deleted pod."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.commands.new import compose, plan
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.commands.new.run_time import timing_lines
from swarmproof.running.plan.for_locustfile import toml_text

_WORKLOAD: Final = re.compile(rb"""\bkind"?: *["']?(Deployment|StatefulSet)\b""")
#: A folder may also hold large data files.
_READ_BYTES: Final = 1024 * 1024
_GUIDE: Final = "docs/guides/kubernetes.md shows how to write the plan"
_PLAN: Final = """\
[[target]]
kind = "kubernetes"
context = ""  # fill in one from `kubectl config get-contexts`; the run creates and deletes a namespace there
manifests = [{manifests}]

[load]
locustfile = {locustfile}
host = {host}  # a Service and its port
users = 20
{timing}

[[fault]]
kind = "delete"
target = {target}
at = "10s"

[thresholds]
{limits}
"""


def has_workload(file: Path) -> bool:
    if file.suffix in (*compose.SUFFIXES, ".json") and file.is_file():
        with suppress(OSError), file.open("rb") as opened:
            return bool(_WORKLOAD.search(opened.read(_READ_BYTES)))
    return False


def find_manifests(folder: Path) -> Path | None:
    """This folder if it has workloads, or else the one up to two levels below it that has. Errors: NewFilesError."""
    found = list(_folders_with_workloads(folder, 2))
    if found[1:] and found[0] != folder:
        raise NewFilesError(
            f"there are Kubernetes manifests in {found[0]} and {found[1]}; name one: swarmproof new plan FOLDER"
        )
    return next(iter(found), None)


def texts_for(source: Path, locustfile: Path | None, output: Path) -> dict[Path, str]:
    """The plan for a file or folder of manifests, and a locustfile if there is none. Errors: NewFilesError."""
    from swarmproof.systems.kubernetes.copying.manifests import SUFFIXES, read_manifests
    from swarmproof.systems.kubernetes.definition import Definition, tcp_ports

    folder, paths = output.parent, [source]
    if source.is_dir():  # such as the root of a project, with its package.json
        files = sorted(one for one in source.iterdir() if one.suffix in SUFFIXES and one.is_file())
        manifests = [one for one in files if b"apiVersion" in one.read_bytes()]
        paths = paths if manifests == files and source.resolve() != folder.resolve() else manifests
    try:
        definition = Definition(None, None, read_manifests(Path(), list(map(str, paths))), ())  # type: ignore[arg-type]
        ports = [(name, port) for name, body in definition.services.items() for port in tcp_ports(body)]
        ports = [one for one in ports if one[1] not in compose.OTHER_PORTS and definition.behind(*one)]
        ports = [one for one in ports if definition.services[one[0]]["spec"].get("clusterIP") != "None"]
    except ImportError:
        raise NewFilesError(f"{source} has Kubernetes manifests; install swarmproof[kubernetes]") from None
    except ValueError as error:
        raise NewFilesError(f"{error}; {_GUIDE}") from error
    except (AttributeError, KeyError, TypeError) as error:
        raise NewFilesError(f"the manifests in {source} are malformed; {_GUIDE}") from error
    if not ports:
        raise NewFilesError(f"no Service in {source} looks like an HTTP server; {_GUIDE}")

    def rank(candidate: tuple[str, int]) -> tuple[bool, bool]:
        is_inner = definition.services[candidate[0]]["spec"].get("type", "ClusterIP") == "ClusterIP"
        return is_inner, candidate[1] not in compose.HTTP_PORTS

    service, port = min(ports, key=rank)
    workload = definition.workloads[definition.behind(service, port)[0]]
    script = locustfile or folder / plan.USUAL_LOCUSTFILE
    url = f"{'https' if port in compose.HTTPS_PORTS else 'http'}://{{{service}:{port}}}"
    text = _PLAN.format(
        manifests=", ".join(toml_text(os.path.relpath(one.resolve(), folder.resolve())) for one in paths),
        locustfile=toml_text(plan.seen_from(folder, script)),
        host=toml_text(plan.url_for_classes(url, script)),
        target=toml_text(workload.member_names[0]),
        timing=timing_lines(script),
        limits=plan.LIMITS[True],
    )
    return {output: text} | ({} if script.exists() else {script: compose.LOCUSTFILE})


def _folders_with_workloads(folder: Path, depth: int) -> Iterator[Path]:
    with suppress(OSError):
        entries = sorted(one for one in folder.iterdir() if not one.name.startswith(".") and one.name != "node_modules")
        if any(map(has_workload, entries)):
            yield folder
        for entry in (one for one in entries if depth and one.is_dir()):
            yield from _folders_with_workloads(entry, depth - 1)

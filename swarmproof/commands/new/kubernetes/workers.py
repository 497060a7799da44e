"""The build context of an image for workers in pods, and the Roles that runs need."""

import hashlib
import shlex
import shutil
import sys
from importlib import metadata, resources
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.commands.new.kubernetes import installation
from swarmproof.commands.new.protocol import NewFilesError, load_template
from swarmproof.load.fleet.joining.files import imported_packages
from swarmproof.supervisor.launcher.pods.manifest import USER

_REQUIREMENTS: Final = "# Packages that the workers need besides swarmproof. Add any others that your locustfile uses."
_CONSTRAINTS: Final = "# The versions on the machine that starts the runs. A line here does not install its package."
_INSTRUCTIONS: Final = """\
{folder}: a Dockerfile for Python {python}, Locust {locust} and this swarmproof, and the Roles

build and push the image (for Arm nodes, with linux/arm64):
  docker build --platform linux/amd64 -t {image} {folder}
  docker push {image}
unless you administer the namespace, have the workers' Role granted:
  kubectl --context CONTEXT -n NAMESPACE apply -f {role}
  kubectl --context CONTEXT -n NAMESPACE create rolebinding swarmproof-fleet --role swarmproof-fleet --user USER
then, for a plan with a kubernetes target:
  swarmproof try plan.toml
  swarmproof run plan.toml --workers 2 --kubernetes image={image}
for another plan, add: --kubernetes context=CONTEXT --kubernetes namespace=NAMESPACE"""


class Written(NamedTuple):
    instructions: str
    warnings: list[str]


def write_workers(folder: Path, locustfile: Path | None) -> Written:
    """Create `folder`. Errors: NewFilesError, and then nothing was written."""
    if locustfile and not (locustfile.suffix == ".py" and locustfile.is_file()):
        raise NewFilesError(f"there is no locustfile {locustfile}")
    try:
        wheel_name, wheel = installation.pack_wheel()
    except (OSError, metadata.PackageNotFoundError) as error:
        raise NewFilesError(f"this installation is incomplete ({error}); install swarmproof with pip") from error
    versions, python = installation.installed_versions(), f"{sys.version_info.major}.{sys.version_info.minor}"
    packages = installation.further_packages(imported_packages(locustfile) if locustfile else (), versions)
    local = [name for name in packages if not installation.is_from_index(name)]
    texts = {
        "Dockerfile": load_template("workers", "Dockerfile").substitute(python=python, user=USER).splitlines(),
        "requirements.txt": [_REQUIREMENTS, *(name for name in packages if name not in local)],
        "constraints.txt": [_CONSTRAINTS, *(f"{name}=={version}" for name, version in versions.items())],
    }
    files = {name: "\n".join([*lines, ""]).encode() for name, lines in texts.items()} | {wheel_name: wheel}
    # Nodes keep the image of a tag, so other contents need another one.
    tag = hashlib.sha256(b"".join(files.values())).hexdigest()[:12]
    roles = resources.files("swarmproof.commands.new") / "templates" / "roles"
    _write_folder(folder, files | {f"roles/{role.name}": role.read_bytes() for role in roles.iterdir()})
    instructions = _INSTRUCTIONS.format(
        folder=shlex.quote(str(folder)),
        role=shlex.quote(str(folder / "roles" / "fleet-role.yaml")),
        python=python,
        locust=versions["locust"],
        image=f"REGISTRY/swarmproof-workers:{tag}",
    )
    advice = f"if the workers need it, put its wheel into {folder}"
    return Written(instructions, [f"{name} is left out, as it did not come from an index; {advice}" for name in local])


def _write_folder(folder: Path, files: dict[str, bytes]) -> None:
    try:
        folder.mkdir(parents=True)
    except FileExistsError:
        raise NewFilesError(f"{folder} already exists and was not changed; give a new --directory") from None
    except OSError as error:
        raise NewFilesError(f"cannot create {folder}: {error.strerror}") from error
    try:
        for name, data in files.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_bytes(data)
    except OSError as error:
        shutil.rmtree(folder, ignore_errors=True)
        raise NewFilesError(f"cannot write to {folder}: {error.strerror}") from error

"""Has Helm render charts, and Kustomize kustomizations.

Each run renders them again, so a plan cannot test an outdated copy. The result has Secrets, and stays in memory.
"""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact, remember
from swarmproof.core.text_files import open_text
from swarmproof.systems.kubernetes.sources.destination import Destination
from swarmproof.systems.kubernetes.sources.documents import DocumentError, parse_documents

CHART: Final = "Chart.yaml"
KUSTOMIZATIONS: Final = ("kustomization.yaml", "kustomization.yml", "Kustomization")
#: Stands for the run's namespace, which has no name yet. Helm would otherwise take that of the current context.
FRESH_NAMESPACE: Final = "swarmproof-fresh"
#: A kustomization may clone its base.
_RENDER_WITHIN_S: Final = 120
_MAX_RELEASE_CHARS: Final = 53
_REASON_CHARS: Final = 500
_QUOTED: Final = re.compile(r"""(?<!\w)(['"`])(.*?)\1(?!\w)""")


class HelmOptions(NamedTuple):
    """`values`: files. `release`: None means the chart's name. `in_kustomize`: Kustomize's `--enable-helm`."""

    values: Sequence[Path] = ()
    release: str | None = None
    in_kustomize: bool = False


def recipes_in(path: Path) -> list[Path]:
    """Return the Chart.yaml, packaged chart or kustomization file that a path means. Plain manifests have none."""
    if path.is_dir():
        return [path / name for name in (CHART, *KUSTOMIZATIONS) if (path / name).is_file()]
    return [path] if is_chart(path) or path.name in KUSTOMIZATIONS else []


def is_chart(recipe: Path) -> bool:
    return recipe.name == CHART or recipe.suffix == ".tgz"


def read_settings(file: Path) -> dict[str, Any]:
    """Return the mapping in a recipe or a values file. It is left to the tool to say what is wrong with one."""
    with suppress(OSError, DocumentError), open_text(file) as text:
        return next((document for document in parse_documents(text.read()) if isinstance(document, dict)), {})
    return {}


def bypassed_kustomizations(paths: Sequence[Path]) -> Iterator[str]:
    """Yield a warning for each folder whose files are named one by one although it has a kustomization."""
    for folder in dict.fromkeys(path.parent for path in paths if path.is_file() and not recipes_in(path)):
        for recipe in recipes_in(folder):
            if not is_chart(recipe) and folder not in paths and recipe not in paths:
                yield f"{recipe} is not applied, because `manifests` names files beside it; name the folder to apply it"


def render(recipe: Path, helm: HelmOptions, destination: Destination) -> str:
    """Return the manifests. The tools get no access to a cluster. Errors: ValueError with the command."""
    source = os.path.relpath((recipe if recipe.suffix == ".tgz" else recipe.parent).resolve())
    source = source if source.split(os.sep)[0] in (".", "..") else f"./{source}"  # not a repository or an option
    if is_chart(recipe):
        command = _helm_command(recipe, source, helm)
        for_cluster = destination.helm_flags()
    else:
        command = ["kustomize", "build", source] if shutil.which("kustomize") else ["kubectl", "kustomize", source]
        command += ["--enable-helm"] if helm.in_kustomize else []
        for_cluster = destination.helm_flags("--helm-") if helm.in_kustomize else []
    shown = shlex.join([*command, *for_cluster[:1]])  # the APIs would fill the screen
    try:
        done = _run([*command, *for_cluster])
        if is_chart(recipe) and for_cluster and not done.returncode:
            with_crds = _run([*command, *for_cluster, "--include-crds"]).stdout
            destination.note_definitions(source, sorted(_definitions_in(with_crds) - _definitions_in(done.stdout)))
    except OSError as error:
        problem = "is not on the PATH" if isinstance(error, FileNotFoundError) else f"cannot run ({error.strerror})"
        raise ValueError(
            f"{source} must be rendered, and {command[0]} {problem}; install it, or run `{shown} > rendered.yaml` "
            "elsewhere and name that file"
        ) from None
    except subprocess.TimeoutExpired:
        raise ValueError(f"`{shown}` did not finish within {_RENDER_WITHIN_S} s") from None
    if done.returncode:
        if b"missing in charts/" in done.stderr:
            raise ValueError(f"the chart lacks its dependencies; run `helm dependency build {shlex.quote(source)}`")
        if b"must specify --enable-helm" in done.stderr:
            raise ValueError(
                f"{source} has helmCharts; to let Kustomize run Helm and download charts into its folder, set "
                "enable_helm = true in the plan, or pass --enable-helm to `new plan`"
            )
        for file in (recipe.with_name("values.yaml"), *helm.values):
            remember(read_settings(file))
        for file in helm.values if is_chart(recipe) else ():
            _require_text(file)
        raise ValueError(f"`{shown}` failed: {_reason(done.stderr, recipe.parent) or f'exit code {done.returncode}'}")
    return done.stdout.decode()


def _require_text(file: Path) -> None:
    """Helm's own message speaks of octets. Errors: ValueError."""
    try:
        with open_text(file) as text:
            text.read()
    except OSError as error:
        raise ValueError(f"cannot read {file}: {error.strerror}") from None


def _run(command: Sequence[str]) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env={**os.environ, "KUBECONFIG": os.devnull, "GIT_TERMINAL_PROMPT": "0", "HELM_DEBUG": "false"},
        timeout=_RENDER_WITHIN_S,
        check=False,
    )


def _definitions_in(manifests: bytes) -> set[str]:
    """Return the names of the CustomResourceDefinitions."""
    names = set()
    with suppress(ValueError):
        for document in parse_documents(manifests.decode()) if b"CustomResourceDefinition" in manifests else ():
            match document:
                case {"kind": "CustomResourceDefinition", "metadata": {"name": str(name)}}:
                    names.add(name)
    return names


def _as_csv(text: str) -> str:
    """Helm reads the value of `--values` as a line of CSV."""
    return '"' + text.replace('"', '""') + '"' if re.search(r'[,"\n]', text) else text


def _helm_command(recipe: Path, source: str, helm: HelmOptions) -> list[str]:
    if missing := [file for file in helm.values if not file.is_file()]:
        raise ValueError(f"there is no values file {missing[0]}")
    name = read_settings(recipe).get("name") if recipe.name == CHART else re.sub(r"-v?\d+\.\d.*", "", recipe.stem)
    default = re.sub(r"[^a-z0-9]+", "-", str(name or "").lower())[:_MAX_RELEASE_CHARS].strip("-") or "release"
    values = [f"--values={_as_csv(os.path.relpath(file.resolve()))}" for file in helm.values]
    return ["helm", "template", helm.release or default, source, f"--namespace={FRESH_NAMESPACE}", *values]


def _reason(errors: bytes, folder: Path) -> str:
    """Return the tool's message without the objects and values that it quotes: the Secrets are not known yet."""

    def keep_path(quoted: re.Match[str]) -> str:
        is_path = re.fullmatch(r"[\w./-]+\.(ya?ml|json|tpl)|\.\.?/[\w./-]+", quoted[2])
        return quoted[0] if is_path or os.path.exists(folder / quoted[2]) else "..."

    text = re.split(r"(?im)^error: ", redact(errors.decode(errors="replace")), maxsplit=1)[-1]
    text = re.sub(r"(?s)(\S*[\[{]|apiVersion:).*", "...", text.partition("\nUse --debug")[0])
    return _QUOTED.sub(keep_path, " ".join(text.split()))[:_REASON_CHARS]

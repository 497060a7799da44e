"""A first plan for an application on Kubernetes: a fresh namespace, load on one Service, and one deleted pod."""

import os
import shlex
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.commands.new import compose, plan
from swarmproof.commands.new.class_schemes import schemes_in
from swarmproof.commands.new.fault_time import fault_time
from swarmproof.commands.new.kubernetes.entry import Entry, rank_entries
from swarmproof.commands.new.kubernetes.search import MAX_DEPTH, Application, find_applications
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.commands.new.run_time import timing_lines
from swarmproof.core.listing import and_more, name_some
from swarmproof.core.redaction import redact
from swarmproof.supervisor.plan.for_locustfile import toml_text
from swarmproof.systems.kubernetes.copying import exposure, hooks, isolation, requirements
from swarmproof.systems.kubernetes.copying.names import Names
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.sources import rendering
from swarmproof.systems.kubernetes.sources.manifests import read_manifests
from swarmproof.targets.kubernetes_api import Object

_GUIDE: Final = "docs/guides/kubernetes.md shows how to write the plan"
_APPLICATIONS_SHOWN: Final = 12
_ALTERNATIVES_SHOWN: Final = 4
#: A run refuses these kinds, and load on a Service does not need them.
_UNNEEDED: Final = ("Gateway", "HTTPRoute", "GRPCRoute", "Route", "ServiceMonitor", "PodMonitor", "PrometheusRule")
_PLAN: Final = """\
[[target]]
kind = "kubernetes"
context = {context}  # from `kubectl config get-contexts`; the run creates and deletes a namespace there
{keys}

[load]
locustfile = {locustfile}
# A Service and its port.
{hosts}
{timing}

[[fault]]
kind = "term"
target = {target}
{at}

[thresholds]
{limits}
"""


class Options(NamedTuple):
    """The options of `new plan` that apply only to Kubernetes."""

    manifests: Sequence[Path] = ()
    values: Sequence[Path] = ()
    context: str = ""
    enable_helm: bool = False


class Draft(NamedTuple):
    """`texts`: the plan, and a locustfile if there is none. `summary`: what the plan does."""

    texts: dict[Path, str]
    summary: str
    warnings: list[str]


def draft(given: Path | None, options: Options, output: Path, *, has_server: bool) -> Draft | None:
    """Return None if no manifests apply. `has_server`: there is a --command or --host. Errors: NewFilesError."""
    locustfile = given if given and given.suffix == ".py" else None
    try:
        found = _search(given, options, output, has_server=has_server)
        if not found:
            return None
        if has_server:
            raise NewFilesError("the manifests define the services and their addresses; omit --command and --host")
        if locustfile and not locustfile.is_file():
            raise NewFilesError(f"there is no locustfile {locustfile}")
        chosen = [_choose(source, applications) for source, applications in found.items()]
        result = _draft(
            options._replace(manifests=[path for one in chosen for path in one.manifests]), locustfile, output
        )
    except ImportError:
        raise NewFilesError("there are Kubernetes manifests; install swarmproof[kubernetes] to read them") from None
    except OSError as error:
        raise NewFilesError(f"cannot read {error.filename}: {error.strerror}") from error
    except ValueError as error:
        raise NewFilesError(str(error)) from error
    except (AttributeError, KeyError, TypeError) as error:
        raise NewFilesError("the manifests are malformed; check them with `kubectl apply --dry-run=server`") from error
    if unused := [str(one.path) for some in found.values() for one in some if not one.is_base and one not in chosen]:
        result.warnings.append(f"{name_some(unused)}: not used; add what belongs to the application to `manifests`")
    return result


def _search(given: Path | None, options: Options, output: Path, *, has_server: bool) -> dict[Path, list[Application]]:
    """Return what each source has. Unless manifests are asked for, a compose file and a running server come first."""
    named = [given] if given and given.suffix != ".py" else []
    if options.manifests:  # a part may have no workload
        return {path: find_applications(path) or [Application(path, [path])] for path in (*named, *options.manifests)}
    if not (named or any(options)) and (has_server or compose.find_file((given or output).parent, Path())):
        return {}
    source = named[0] if named else Path()
    if not (found := find_applications(source)) and (any(options) or (named and source.is_dir())):
        raise NewFilesError(
            f"there is no chart, kustomization, Deployment or StatefulSet in {source.absolute()}, "
            f"or up to {MAX_DEPTH} levels below it"
        )
    return {source: found} if found else {}


def _choose(source: Path, found: Sequence[Application]) -> Application:
    """Return the source itself, or the only application on which no other builds."""
    if found[0].path == source or all(one.is_base for one in found[1:]):
        return found[0]
    lines = [f"\n  swarmproof new plan {shlex.quote(str(one.path))}" for one in found[:_APPLICATIONS_SHOWN]]
    raise NewFilesError(
        "there are several sets of Kubernetes manifests; choose one, or combine parts by repeating --manifests:"
        + "".join(lines)
        + and_more(len(found) - len(lines), before="\n  ")
    )


def _draft(options: Options, locustfile: Path | None, output: Path) -> Draft:
    folder, sources = output.parent, list(map(str, options.manifests))
    script = locustfile or folder / plan.USUAL_LOCUSTFILE
    helm = rendering.HelmOptions(options.values, in_kustomize=options.enable_helm)
    objects = list(filter(hooks.is_installed, read_manifests(Path(), sources, helm)))
    definition = _definition(objects)
    entries = rank_entries(definition, *schemes_in(script)[:1])
    if not entries:
        raise NewFilesError(f"no Service in {name_some(sources)} leads to a Deployment or StatefulSet; {_GUIDE}")
    entry = entries[0]
    if not (script.exists() or entry.scheme.startswith("http")):
        raise NewFilesError(
            f"no Service in {name_some(sources)} looks like an HTTP server; write a locustfile.py for {entry.url} first"
        )
    excluded = [kind for kind in _UNNEEDED if definition.of_kind(kind)]
    text = _PLAN.format(
        context=toml_text(options.context),
        keys="\n".join(_target_keys(options, excluded, folder)),
        locustfile=toml_text(plan.seen_from(folder, script)),
        hosts="\n# ".join(_host_lines(entries, script)),
        # Unlike a pod's name, this stays right when the number of replicas changes.
        target=toml_text(f"random of {definition.behind(entry.service, entry.port)[0]}"),
        at=fault_time(script).line,
        timing=timing_lines(script),
        limits=plan.LIMITS[True],
    )
    summary = (
        f"applies {name_some(sources)} to a fresh namespace, and deletes a pod under load\n"
        f"the load goes to the Service {entry.service}, port {entry.port}: {_one_line(entry.reason)}"
    )
    warnings = [*rendering.bypassed_kustomizations(options.manifests), *requirements.warnings(definition)]
    warnings += _refusals([body for body in objects if body["kind"] not in excluded])
    return Draft({output: text} | ({} if script.exists() else {script: compose.LOCUSTFILE}), summary, warnings)


def _definition(objects: Sequence[Object]) -> Definition:
    return Definition(None, None, objects, ())  # type: ignore[arg-type]  # there is no cluster yet


def _refusals(objects: Sequence[Object]) -> Iterator[str]:
    try:
        isolation.check(objects, Names(objects, ()))
        exposure.check(_definition(objects))
    except ValueError as error:
        yield redact(f"before the plan can run: {error}")


def _target_keys(options: Options, excluded: Sequence[str], folder: Path) -> Iterator[str]:
    def paths(files: Iterable[Path]) -> str:
        return ", ".join(toml_text(os.path.relpath(file.resolve(), folder.resolve())) for file in files)

    recipes = [recipe for path in options.manifests for recipe in rendering.recipes_in(path)]
    yield f"manifests = [{paths(options.manifests)}]{'  # rendered again for each run' if recipes else ''}"
    if charts := list(filter(rendering.is_chart, recipes)):
        yield f"helm_values = [{paths(options.values)}]  # files that override the chart's values.yaml"
        beside = (file for chart in charts for file in sorted(chart.parent.glob("*values*.y*ml")))
        others = [file for file in beside if file.name != "values.yaml" and file not in options.values]
        yield from (f"# helm_values = [{paths([file])}]" for file in others[:_ALTERNATIVES_SHOWN])
    if options.enable_helm:
        yield "enable_helm = true"
    if excluded:
        yield f"exclude = [{', '.join(map(toml_text, excluded))}]  # they would act outside the namespace"


def _host_lines(entries: Sequence[Entry], script: Path) -> Iterator[str]:
    """Yield the line of the first entry, and those of the next ones that the same client could use."""
    usable = [entry for entry in entries if entry.scheme.removesuffix("s") == entries[0].scheme.removesuffix("s")]
    for entry in usable[: 1 + _ALTERNATIVES_SHOWN]:
        yield f"host = {toml_text(plan.url_for_classes(entry.url, script))}  # {_one_line(entry.reason)}"


def _one_line(text: str) -> str:
    return "".join(filter(str.isprintable, redact(text)))

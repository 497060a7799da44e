#!/usr/bin/env bash
# locks.sh [UV OPTION...]: write all lock files from pyproject.toml, after `make setup`.
# Locked versions are kept, unless pyproject.toml or an option such as `--upgrade-package NAME` requires another.
set -euo pipefail
cd "$(dirname "$0")/.."
uv=${UV:-.venv/bin/uv}

declared() { # KEY...: a list of requirements in pyproject.toml
    .venv/bin/python -c 'import functools, sys, tomllib
print(*functools.reduce(dict.get, sys.argv[1:], tomllib.load(sys.stdin.buffer)), sep="\n")' "$@" <pyproject.toml
}

lock() { # FILE ARGUMENT...; further requirements are on the standard input
    "$uv" pip compile --quiet --generate-hashes --no-annotate --no-header --no-emit-index-url --universal \
        --python-version "$(<.python-version)" --output-file "$@" - >/dev/null
}

subset() { # as `lock`, with the versions and hashes of requirements.lock
    cp requirements.lock "$1"
    lock "$@" --constraints requirements.lock
}

# The package is built without isolation, so that its build tools are locked too.
build=$(declared build-system requires)
clients=(--extra grpc --extra kubernetes --extra stores)

lock requirements.lock pyproject.toml "${clients[@]}" --extra controls --extra dev "$@" <<<"$build"
subset requirements-demo.lock pyproject.toml <<<"$build"
printf '%s\n' "$build" pymongo | subset requirements-image.lock pyproject.toml "${clients[@]}"
declared project optional-dependencies docs | lock requirements-docs.lock "$@"

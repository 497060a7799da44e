# Each job except `platforms` is a script in .ci/.
# They need root on Debian 12, with FUSE and namespaces, hence the privileged container.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: true

jobs:
  push:
    name: ${{ matrix.job }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        job: [workflow, run]
    container: &debian
      image: python:3.15-bookworm
      options: --privileged --init
    steps: &steps
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # the job `healthy` installs the previous release
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: dtolnay/rust-toolchain@stable # orjson has no wheel for Debian 12
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Let ordinary users make user namespaces, as Debian does
        if: runner.environment == 'github-hosted'
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
      - run: |
          git config --global --add safe.directory "$PWD"
          git config --global --add safe.directory "$PWD/.git"
          ENGINE_DIR="$RUNNER_TEMP/engine" ".ci/$JOB"
        env:
          JOB: ${{ matrix.job }}

  # The other jobs of `make release-check`.
  release:
    name: ${{ matrix.job }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        job: [healthy, extended, stores, containers, field, windows, soak, newest-stores]
    container: *debian
    steps: *steps

  # The private cluster needs cgroups v1, which hosted runners lack. KUBERNETES_RUNNER is the label of a runner that has them.
  kubernetes:
    if: (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && vars.KUBERNETES_RUNNER != ''
    runs-on: ${{ vars.KUBERNETES_RUNNER }}
    timeout-minutes: 60
    strategy:
      matrix:
        job: [kubernetes]
    container: *debian
    steps: *steps

  # Not yet run. So far, Windows was tested only under Wine, ARM only under emulation, and macOS not at all.
  platforms:
    name: ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - run: python -m pip install --only-binary ":all:" . pytest pytest-timeout
      - run: python -m pytest -c tests/platforms/standalone.ini tests/platforms
      - if: runner.os != 'Windows'
        run: make demo
      - if: runner.os == 'Linux'
        run: docker build --tag swarmproof . && docker run --rm swarmproof swarmproof run envelope -u 5 -t 5s

# Runs the steps of .ci/run side by side. actionlint checks this file, but it has not run on GitHub yet.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    strategy:
      fail-fast: false
      matrix:
        step: [test, sim, oracle, lint, cross, interop]
        include:
          - step: race # it has a machine of its own here, so it adds no time

    # The suites install Debian's packages, and some create namespaces, mounts and control groups.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init

    env:
      LOGS: /tmp/logs
      GOCACHE: /go/cache

    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the suites build earlier releases from the history
          persist-credentials: false

      - uses: actions/setup-node@v5
        with:
          node-version: 26

      - uses: actions/cache@v4
        with:
          path: |
            /go/cache
            /go/pkg/mod
          key: go-${{ matrix.step }}-${{ hashFiles('go.sum', 'release/toolchain') }}

      - name: Let Git read the checkout, which another user owns
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - run: .ci/run ${{ matrix.step }}

      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.step }}
          path: /tmp/logs

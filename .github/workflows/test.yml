name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    defaults:
      run:
        # PowerShell would drop the "--" of an npm command.
        shell: bash
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm test
      - run: npm start -- --once

  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: node:26-bookworm
      # The tests create network namespaces, and leave processes for an init to reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The comparisons build the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      # With these programs, .ci/run needs no micromamba.
      - run: apt-get update && apt-get install --yes --no-install-recommends postgresql-15
      - run: PATH="$PATH:/usr/lib/postgresql/15/bin" .ci/run

name: Check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        steps: [check, test, proxy usual, race, sdk, browser] # together, all steps of .ci/run
    runs-on: ubuntu-24.04
    # .ci/run installs Debian packages, and the tests create network and mount namespaces.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE" # the runner's user owns the checkout
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
          cache-dependency-path: ui/package-lock.json
      - uses: actions/setup-python@v6 # reads .python-version
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install Java and Maven
        run: |
          micromamba create -q -y -p /opt/java --override-channels -c conda-forge openjdk=25 maven
          echo /opt/java/bin >>"$GITHUB_PATH"
      - run: make workflows
        if: matrix.steps == 'check'
      - name: Install MySQL, MariaDB, PostgreSQL and the other tools, and run the steps
        run: .ci/run ${{ matrix.steps }} # sets PHAROS_TEST_STRICT, so a test that lacks its database fails

  short:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - run: go test -short -json -timeout 30m ./... | go run ./test/support/summary

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: docker build -f scripts/packaging/Dockerfile -t pharos .
      - name: Start the image
        run: |
          docker run -d --name pharos --read-only --network none pharos
          timeout 60 sh -c 'until docker exec pharos pharos ready; do sleep 1; done' || { docker logs pharos; exit 1; }

name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - name: Compare the tag with the version in the source
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -Fx "const release = \"${version%%-*}\"" cmd/pharos/version.go ||
            { echo "The tag $GITHUB_REF_NAME does not match the constant release in cmd/pharos/version.go."; exit 1; }
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true # scripts/package builds with the newest patch
      - run: make test

  release:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # a release uses nothing that another run has built
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends ca-certificates jq rpm zip
      - run: VERSION=$GITHUB_REF_NAME OUT=dist scripts/package
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: >-
          gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --prerelease=${{ contains(github.ref_name, '-') }}
          --title "Pharos ${GITHUB_REF_NAME#v}" --notes-file dist/RELEASE-NOTES.md

name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1" # vulnerabilities also become known without a commit
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  stages:
    name: ${{ matrix.stages }}
    strategy:
      fail-fast: false
      matrix:
        stages:
          - demo
          - test
          - lint
          - long
          - proof rules
          - proof stories
          - proof peers
          - proof race-all
          - proof vet-windows fuzz
          - proof e2e
          - proof quiet
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm # .ci/proof installs packages of Debian 12
      options: --privileged --init # tests create networks and mounts of their own
      volumes:
        - /opt/microsoft/powershell/7:/opt/powershell:ro # the runner's, because Debian has no package
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory '*' # the clone belongs to the runner's user, and the tests run as root
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/hypervigil
            /go/pkg/mod
          key: ${{ matrix.stages }}-${{ hashFiles('**/go.sum', 'internal/tools/quick-flags') }}
          restore-keys: ${{ matrix.stages }}-
      - run: ln -s /opt/powershell/pwsh /usr/local/bin/pwsh
      - run: .ci/run ${{ matrix.stages }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: ${{ matrix.stages }}
          path: build/test/*/results
          if-no-files-found: ignore # the demo has none
          overwrite: true
  every-test-ran:
    needs: stages
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: build/test
          merge-multiple: true
      - run: internal/tools/summary all build/test/*/results
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: make vulncheck

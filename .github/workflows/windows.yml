name: Windows
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
env:
  CGO_ENABLED: "0"
jobs:
  unit-tests:
    runs-on: windows-2022
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: go test -short -vet=off -timeout 20m ./...
  sql-server-express:
    runs-on: windows-2022
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: ./.ci/windows.ps1 -DisposableMachine
        shell: powershell # 5.1, which every Windows Server has
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: trial
          path: |
            build/trial/conformance
            build/trial/drill
            build/trial/serve.log
          overwrite: true

name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: golang:1.26-bookworm
      options: --init --privileged # the sandbox's tests make namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # .ci/apidiff compares with earlier releases
      - uses: ./.github/actions/setup
      - run: make nightly FUZZTIME=60s

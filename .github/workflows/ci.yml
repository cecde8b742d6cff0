name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm
      options: --init --privileged # the sandbox's tests make namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # .ci/apidiff reads the earlier releases
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run
      - run: make vulncheck
        if: ${{ !cancelled() }}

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
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      # Together these are all stages of .ci/run. The last two share the long tests between them.
      matrix:
        include:
          - {name: linters, stages: linters}
          - {name: test, stages: build test openapi}
          - {name: long-fleets, stages: install build long, only: cmd/internal/devfleet/}
          - {name: long-others, stages: install build long, except: cmd/internal/devfleet/}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --init --privileged # the sandbox's tests make namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # `make lint` compares with the last release
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.name }}
      - run: .ci/run ${{ matrix.stages }}
        env:
          ONLY: ${{ matrix.only }}
          EXCEPT: ${{ matrix.except }}
      - run: make vulncheck
        if: ${{ !cancelled() && matrix.name == 'linters' }}

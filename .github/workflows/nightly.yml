name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      # Together these are all stages of .ci/nightly. One after another, they would come close to the time limit.
      matrix:
        include:
          - {name: tests, stages: tests}
          - {name: others, stages: wheel systemd images properties models fuzz openapi chaos race vulncheck}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: golang:1.26-bookworm
      options: --init --privileged # the sandbox's tests make namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests build the last release
      - uses: ./.github/actions/setup
        with:
          cache: nightly-${{ matrix.name }}
      - run: apt-get -qy install maven # .ci/workflow-tools fetches Nextflow with it
        if: matrix.name == 'tests'
      - run: make nightly FUZZTIME=60s STAGES='${{ matrix.stages }}'

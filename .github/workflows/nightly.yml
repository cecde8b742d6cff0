name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "stages=$(.ci/nightly --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  nightly:
    name: ${{ matrix.stage }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --init --privileged # the sandbox's tests make namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests build the last release
      - uses: ./.github/actions/setup
        with:
          cache: nightly-${{ matrix.stage }}
      - run: micromamba install -q -y -p /opt/tools --override-channels -c conda-forge openjdk=25 maven=3.10 # for Nextflow
        if: matrix.stage == 'services'
      - run: make nightly FUZZTIME=60s STAGES='${{ matrix.stage }}'

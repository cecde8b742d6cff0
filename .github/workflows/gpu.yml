# The checks that need a real card. The runner needs Linux, make, git, an idle NVIDIA GPU with its driver, and a Python
# with torch and transformers. Only a person starts this, so no pull request can run code on that machine.
name: GPU

on:
  workflow_dispatch:
    inputs:
      python:
        description: The runner's Python that has torch and transformers
        default: python3

permissions:
  contents: read

concurrency: gpu # two runs on one card would disturb each other's measurements

jobs:
  gpu:
    runs-on: [self-hosted, linux, gpu]
    timeout-minutes: 120
    env:
      PYTHON: ${{ inputs.python }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - id: card
        run: |
          mkdir "$RUNNER_TEMP/results"
          nvidia-smi >"$RUNNER_TEMP/results/nvidia-smi.txt"
      - name: make gpu
        run: |
          make gpu GPU_FILE="$RUNNER_TEMP/results/esmfold-gpu.json"
          # That target keeps a sweep with failed cells, and succeeds.
          "$PYTHON" -c 'import json, sys; sys.exit(json.load(sys.stdin)["counts"]["failed"] > 0)' \
            <"$RUNNER_TEMP/results/esmfold-gpu.json"
      - if: ${{ !cancelled() && steps.card.outcome == 'success' }}
        run: make test-gpu
      - if: ${{ !cancelled() && steps.card.outcome == 'success' }}
        run: make gpu-check RESULTS="$RUNNER_TEMP/results/gpu-check.jsonl"
      - if: ${{ !cancelled() && steps.card.outcome == 'success' }}
        uses: actions/upload-artifact@v4
        with:
          name: gpu-results
          path: ${{ runner.temp }}/results

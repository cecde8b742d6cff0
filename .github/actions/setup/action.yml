name: Set up
description: Gives a golang container on Debian what the scripts in .ci need, and restores their caches.
inputs:
  cache:
    description: A name for this job's cache, since jobs that build different things must not share one.
    default: ${{ github.job }}
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get -q update
        apt-get -qy install zstd
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - shell: bash
      run: |
        micromamba create -q -y -p /opt/tools --override-channels -c conda-forge python=3.15 pip gcc=16 gxx=16 nodejs=26
        echo /opt/tools/bin >>"$GITHUB_PATH"
    - uses: actions/cache@v5
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/oomfleet-linters
        key: ${{ inputs.cache }}-${{ hashFiles('go.sum', '.ci/*') }}
        restore-keys: ${{ inputs.cache }}-

name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make vulncheck # with the very Go that builds the packages
      - run: deploy/package/release "$GITHUB_REF_NAME" "$RUNNER_TEMP/release"
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/release/notes.md" "$RUNNER_TEMP"/release/files/*
        env:
          GH_TOKEN: ${{ github.token }}

  images:
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    env:
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Log in to the registry
        run: |
          : "${REGISTRY:?set the repository variable IMAGE_REGISTRY to HOST/OWNER}"
          buildah login --username "$GITHUB_ACTOR" --password-stdin "${REGISTRY%%/*}" <<<"$PASSWORD"
        env:
          PASSWORD: ${{ secrets.IMAGE_REGISTRY_PASSWORD || github.token }}
      - run: make vulncheck dist
      - name: Build and push both images
        run: |
          for role in coordinator agent; do
            buildah build --file "deploy/docker/$role.Dockerfile" --tag "oomfleet-$role" dist
            for tag in "${GITHUB_REF_NAME#v}" latest; do
              buildah push "oomfleet-$role" "docker://$REGISTRY/oomfleet-$role:$tag"
            done
          done

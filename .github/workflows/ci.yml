# Runs `.ci/run` for each pull request, as root in a Debian container.
name: ci

on:
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Make room for the build
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Install micromamba
        run: |
          sudo "$CONDA/bin/conda" create --yes --prefix /opt/micromamba --override-channels --channel conda-forge micromamba
      # Rust is pinned, because a newer Clippy has new warnings. The other workflows have the same version.
      - name: Build the image
        run: |
          docker build --tag ci - <<'END'
          FROM rust:1.100.1-trixie
          COPY --from=golang:1.27-trixie /usr/local/go /usr/local/go
          COPY --from=node:26-trixie /usr/local /usr/local
          COPY --from=python:3.15-trixie /usr/local /usr/local
          RUN ldconfig && rustup component add clippy rustfmt
          END
      # Privileged, because some tests mount a file system.
      - name: Start the container
        run: |
          docker run --detach --init --privileged --shm-size 2g --name ci --volume /opt/micromamba:/opt/micromamba:ro ci sleep infinity
          docker cp . ci:/formwork
          docker exec ci chown -R root:root /formwork
          docker exec ci ln -s /opt/micromamba/bin/micromamba /usr/local/bin/
      - name: Run .ci/run
        run: |
          left_out=()
          if dpkg --compare-versions "$(uname -r)" lt 6.2; then
            echo "::warning::The tests of confinement need Linux 6.2, and do not run on $(uname -r)."
            left_out=(--skip with_landlock:: --skip module_runs::confinement:: --skip module_runs::sent_code::)
          fi
          docker exec ci bash /formwork/.ci/run "${left_out[@]}"

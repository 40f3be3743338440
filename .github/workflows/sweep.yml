# Runs the random campaigns every week, each time with new seeds. The log ends with a command that repeats each failure.
name: sweep

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  features:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # It lints, and a newer Clippy has new warnings. Keep the version equal to that in ci.yml.
      - run: rustup toolchain install 1.100.1 --profile minimal --component clippy && rustup default 1.100.1
      - run: cargo xtask release features

  sweep:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install PostgreSQL, BIND and micromamba
        run: |
          sudo apt-get update && sudo apt-get install -y --no-install-recommends postgresql bind9 bind9-dnsutils
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/micromamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin/
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: rustup toolchain install 1.100.1 --profile minimal && rustup default 1.100.1
      - run: cargo xtask rig
      # A run has at most eight rounds.
      - run: cargo xtask sweep all --first-round "$(((GITHUB_RUN_NUMBER - 1) * 8 + 1))"

# Runs the slow tests for a tag such as v0.6.0, builds the packages, tries them, and attaches them to a draft release.
# Started by hand on a branch, it drafts no release.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  slow-tests:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag is the version, and that the changelog dates it
        if: github.ref_type == 'tag'
        run: |
          grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          grep -F "## ${GITHUB_REF_NAME#v} (20" CHANGELOG.md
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
      - run: cargo xtask release slow-tests
      - uses: actions/upload-artifact@v7
        with:
          name: slow-tests
          path: target/xtask-slow-tests.json
          if-no-files-found: error

  build:
    needs: slow-tests
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    # A failure on ARM or macOS does not hold back the other packages. The draft's notes name the missing platform.
    continue-on-error: ${{ matrix.runner != 'ubuntu-24.04' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install musl's C compiler
        if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install -y musl-tools
      # It lints, and a newer Clippy has new warnings. Keep the version equal to that in ci.yml.
      - run: rustup toolchain install 1.100.1 --profile minimal --component clippy && rustup default 1.100.1
      - run: cargo xtask release features
      - run: cargo xtask release dist
      - uses: actions/download-artifact@v8
        with:
          name: slow-tests
          path: target
      - name: Try the packages
        shell: bash
        run: |
          shopt -s nullglob
          cargo xtask release check target/dist/*.tar.gz target/dist/*.deb
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.runner }}
          path: target/dist/
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          path: packages
          merge-multiple: true
      - name: Draft the release
        run: |
          echo "See CHANGELOG.md." > notes.md
          for target in aarch64-unknown-linux-musl aarch64-apple-darwin; do
            if ! compgen -G "packages/*-$target.tar.gz" > /dev/null; then
              echo "There is no package for $target, because its build failed." | tee -a notes.md
            fi
          done
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md packages/*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

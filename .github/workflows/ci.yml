# The gate, for each change. See docs/internals/contributing.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  LANG: C.UTF-8 # a bare container has no locale
  CCACHE_MAXSIZE: 400M # the caches of all jobs share 10 GB

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests make network namespaces, mount disks, and use io_uring and ::1. An init reaps the nodes that they kill.
      options: --privileged --init --shm-size 2g --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      # Without git, the checkout would be an archive. Its folder belongs to another user than root.
      # A cache is saved with zstd, which ./dev installs, and is found only if zstd is there already.
      - run: |
          apt-get update && apt-get install -y --no-install-recommends git ca-certificates zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build the last release
          persist-credentials: false
      # Debian 12 has Node.js 18, and the client libraries need 20.19.
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      # A container has only the devices that the host had at its start.
      - run: for i in $(seq 0 63); do [ -e "/dev/loop$i" ] || mknod "/dev/loop$i" b 7 "$i"; done
      # The compiler's results, clang-tidy's passes and the last release's programs. They change no verdict.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/torc
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results
          path: build-results/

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
      - run: |
          apt-get update && apt-get install -y --no-install-recommends git ca-certificates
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
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results
          path: build-results/

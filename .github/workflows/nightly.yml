# What takes too long for the gate. See docs/internals/releasing.md.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  LANG: C.UTF-8 # a bare container has no locale
  CCACHE_MAXSIZE: 400M # the caches of all jobs share 10 GB

jobs:
  nightly:
    name: ${{ matrix.arguments }}
    strategy:
      fail-fast: false
      matrix:
        arguments:
          - test --all gate
          - test --all nodes
          - test --all failover
          - test --all data-failover
          - test --all upgrades
          - test --all clients
          - test --all packages
          - test --all fleet
          - test --all readme
          - test --all simulations
          - test --all scenarios
          - test --all variants
          - test --all asan-units
          - test --all asan-simulations
          - test --all asan-nodes
          - test --all asan-threads
          - test --all tsan-nodes
          - test --all tsan-threads
          - hunt --minutes 60
          - fuzz --seconds 300
          - soak --hours 2 --threads 4
          - soak --hours 1 --threads 4 --week
    runs-on: ubuntu-24.04
    timeout-minutes: 330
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
      # For what Debian 12 lacks: Valkey, newer versions of Redis, helm and RedisVL.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The compiler's results, clang-tidy's passes and the last release's programs. They change no verdict.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/torc
          key: nightly-${{ strategy.job-index }}-${{ github.sha }}
          restore-keys: nightly-${{ strategy.job-index }}-
      # Otherwise a part with a recorded pass would not run.
      - run: rm tools/part_results.txt
      - run: ./dev ${{ matrix.arguments }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: results-${{ strategy.job-index }}
          if-no-files-found: ignore
          path: |
            build-results/
            build-fuzz/crashes/
            build-soak/

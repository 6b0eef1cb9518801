# A tag such as v0.10.0 publishes that version. See "Make a release" in docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  LANG: C.UTF-8 # a bare container has no locale
  TORC_REQUIRE_PROFILE: "1" # no published node may lack its profile

jobs:
  gate:
    uses: ./.github/workflows/ci.yml

  # The quick tier with the tarball's node. Ubuntu 22.04, which builds it, has client libraries too old for the tests.
  quick:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init --shm-size 2g --sysctl net.ipv6.conf.all.disable_ipv6=0 # as for the gate
    steps:
      # Without git, the checkout would be an archive. Its folder belongs to another user than root.
      - run: |
          apt-get update && apt-get install -y --no-install-recommends git ca-certificates
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: packages-tarball-${{ matrix.runner }}
          path: build-tarball/
      - run: tar -xf build-tarball/*.tar.gz -C build-tarball --strip-components=1
      - run: TORC_NODE_PROGRAM=$PWD/build-tarball/bin/torc-node ./dev test

  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system:
          # The oldest glibc, so that the tarball runs on the most systems. GitHub retires its runners with
          # Ubuntu 22.04, so that is a container too.
          - {name: tarball, image: "ubuntu:22.04", files: "*.tar.gz"}
          - {name: debian12, image: "debian:12", files: "*.deb"}
          - {name: debian13, image: "debian:13", files: "*.deb"}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container:
      image: ${{ matrix.system.image }}
      options: --privileged --init --shm-size 2g --sysctl net.ipv6.conf.all.disable_ipv6=0 # as for the gate
    steps:
      # Without git, the checkout would be an archive. Its folder belongs to another user than root.
      - run: |
          apt-get update && apt-get install -y --no-install-recommends git ca-certificates
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: ./dev package
        env:
          DEB_BUILD_OPTIONS: ${{ matrix.system.name == 'tarball' && 'nocheck' || '' }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.system.name }}-${{ matrix.runner }}
          path: build/packages/${{ matrix.system.files }}
          if-no-files-found: error

  # The very files that are published, on systems that have nothing of the build.
  installed:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system:
          - {name: tarball, image: "ubuntu:22.04"}
          - {name: tarball, image: "debian:13"}
          - {name: debian12, image: "debian:12"}
          - {name: debian13, image: "debian:13"}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    container: ${{ matrix.system.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: packages-${{ matrix.system.name }}-${{ matrix.runner }}
          path: build/packages/
      - if: matrix.system.name == 'tarball'
        run: tar -xf build/packages/*.tar.gz -C /usr/local --strip-components=1 --keep-directory-symlink
      - if: matrix.system.name != 'tarball'
        run: apt-get update && apt-get install -y --no-install-recommends ./build/packages/*.deb
      - run: tools/try_installed.sh

  image:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: ./dev package --image
      - run: docker run --rm --volume "$PWD/tools:/tools:ro" --entrypoint /tools/try_installed.sh "torc:$(uname -m)"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-image-${{ matrix.runner }}
          path: build/packages/
          if-no-files-found: error

  publish:
    needs: [gate, quick, installed, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release
      packages: write # the image
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          merge-multiple: true
          path: build/packages/
      - run: ./dev publish
        env:
          GH_TOKEN: ${{ github.token }}

# The image of a node. From the root of the repository:
#
#   docker build -f deploy/Dockerfile -t torc:0.10.0 .
#
# It runs as the user 10001, and writes only to /var/lib/torc. See docs/install.md.
ARG DEBIAN=13

FROM debian:${DEBIAN}-slim AS build
WORKDIR /src
COPY deploy/debian/control deploy/debian/
RUN apt-get update && apt-get build-dep -y --no-install-recommends ./deploy
COPY . ./
ARG CFLAGS="-O2 -g"
ARG VERSION=""
# 1: fail if the node cannot be trained, instead of building it without a profile.
ARG TORC_REQUIRE_PROFILE=""
RUN set -- -DCMAKE_BUILD_TYPE=None -DTORC_HARDEN=ON \
    && cmake -G Ninja -B build -DBUILD_TESTING=OFF "$@" \
    && ninja -C build \
    && tools/optimize_node.sh build build-optimized "$@" \
    && TORC_NODE_PROGRAM=/src/build-optimized/node/torc-node tools/make_packages.sh build /packages "$VERSION"

# Only the .deb files: --target packages --output FOLDER
FROM scratch AS packages
COPY --from=build /packages /

FROM debian:${DEBIAN}-slim
# The user has a fixed number, so that volumes fit every later image. curl is for torc-kubernetes.
# torc-ring needs the public CAs to import from a hosted Redis.
# A pod may run as another user, who must reach the secrets that are mounted under /etc/torc.
RUN --mount=from=build,source=/packages,target=/mnt \
    groupadd --gid 10001 torc \
    && useradd --uid 10001 --gid torc --home-dir /var/lib/torc --shell /usr/sbin/nologin torc \
    && apt-get update \
    && apt-get install -y --no-install-recommends systemd-standalone-sysusers curl ca-certificates \
        /mnt/torc-node_*.deb /mnt/torc-tools_*.deb \
    && apt-get clean \
    && rm -rf /var/lib/apt/lists/* \
    && chmod o+x /etc/torc \
    && install -d -o torc -g torc -m 0700 /var/lib/torc /etc/torc/secrets
COPY deploy/torc-probe deploy/torc-kubernetes /usr/bin/
USER 10001:10001
WORKDIR /var/lib/torc
VOLUME /var/lib/torc
EXPOSE 7001 8001 9001 17001 17001/udp 26379
HEALTHCHECK --interval=5s --start-period=60s CMD ["torc-probe", "/readyz"]
ENTRYPOINT ["torc-node", "--bind", "0.0.0.0", "--state-dir", "/var/lib/torc"]

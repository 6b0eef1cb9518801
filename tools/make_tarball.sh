#!/usr/bin/env bash
# Makes a tarball of the programs in a build folder. It compiles nothing, and runs on Debian or Ubuntu.
#
# usage: make_tarball.sh BUILD OUTPUT
# TORC_NODE_PROGRAM in the environment names a torc-node that replaces the one of BUILD.
#
# The tarball needs only this system's glibc, or a newer one. All other libraries are in its lib/torc/, where no other
# program finds them. They stay shared and unchanged, so that a user can replace one: for a security fix, for
# another page size, and because the LGPL asks for it. glibc stays out, because it resolves names by the system's modules.
set -euo pipefail
umask 022
export LC_ALL=C

die() { printf 'make_tarball: %s\n' "$*" >&2; exit 1; }

[ $# -eq 2 ] || die "usage: make_tarball.sh BUILD OUTPUT"
[ -x "$1/node/torc-node" ] || die "$1 is no build folder with torc-node; ./dev package builds one"
command -v patchelf >/dev/null || die "patchelf is missing; ./dev package installs it"
root=$(dirname "$(readlink -f "$0")")/..
build=$1
output=$2
version=$("$build/node/torc-node" --version | cut -d ' ' -f 2)
name=torc-$version-$(uname -m)-$(getconf GNU_LIBC_VERSION | tr -d ' ')

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tree=$work/$name
licenses=$tree/share/doc/torc/licenses
compiled=("$tree"/bin/torc-{node,ring,bench})

# The package of a file. dpkg may know /usr/lib/FILE as /lib/FILE.
package_of() {
    local file
    file=$(readlink -f "$1")
    { dpkg-query --search "$file" "${file#/usr}" 2>/dev/null || true; } | grep -m 1 -o '^[^: ]*' ||
        die "$file belongs to no package, so its license is unknown"
}

add_license() {
    install -D -m 644 "/usr/share/doc/$1/copyright" "$licenses/$1"
    dpkg-query --show --showformat '${Package}: ${source:Package} ${source:Version}\n' \
        "$1:$(dpkg --print-architecture)" >>"$licenses/SOURCES"
}

add_programs() {
    cmake --install "$build" --prefix "$tree" >/dev/null
    [ -z "${TORC_NODE_PROGRAM:-}" ] || install "$TORC_NODE_PROGRAM" "$tree/bin/torc-node"
    strip --strip-debug "${compiled[@]}" "$tree/lib/libtorc.so.$version" # a crash report still names the functions
    python3 "$root/tools/make_completions.py" "$tree"
    # These need the development packages of this very system.
    rm -r "$tree/lib/libtorc.a" "$tree/lib/cmake"
}

add_libraries() {
    local libraries library package
    libraries=$(ldd "${compiled[@]}" "$tree/lib/libtorc.so" | awk '$2 == "=>" { print $3 }' | sort -u)
    for library in $libraries; do
        package=$(package_of "$library")
        [ "$package" != libc6 ] || continue
        install -D -m 644 -t "$tree/lib/torc" "$library"
        add_license "$package"
    done
    add_license liblua5.1-0-dev # linked statically
    # An RPATH, unlike a RUNPATH, also holds for the libraries of the libraries.
    for library in "${compiled[@]}"; do
        # shellcheck disable=SC2016 # for the loader
        patchelf --force-rpath --set-rpath '$ORIGIN/../lib/torc' "$library"
    done
    # A process has one library of each name. So libtorc takes the system's where there is one: the program's other
    # libraries, such as libcurl, may need a newer OpenSSL than ours.
    patchelf --set-rpath "/usr/lib/$(uname -m)-linux-gnu:/usr/lib64:\$ORIGIN/../lib/torc" "$tree/lib/libtorc.so.$version"
}

# libtorc returns the replies of hiredis, whose layout differs between versions. So programs get this hiredis, from
# a folder of its own: they must not find the other libraries.
add_hiredis() {
    local folder=$tree/lib/torc/hiredis library=("$tree"/lib/torc/libhiredis.so.*)
    install -D -m 644 -t "$folder" "$(pkg-config --variable includedir hiredis | sed 's|/hiredis$||')"/hiredis/*.h
    ln -s "../${library[0]##*/}" "$folder"
    ln -s "../${library[0]##*/}" "$folder/libhiredis.so"
    # shellcheck disable=SC2016 # for pkg-config
    sed -i -e '/^Requires/d; /^Libs.private/d; s|^Cflags:.*|& -I${libdir}/torc|' \
        -e 's|^Libs:.*|& -L${libdir}/torc/hiredis -lhiredis -Wl,-rpath,${libdir}:${libdir}/torc/hiredis|' \
        "$tree/lib/pkgconfig/torc.pc"
}

# systemd finds these if the tarball is unpacked into /usr/local.
add_service() {
    local units=$tree/lib/systemd/system
    install -D -m 644 -t "$units" "$root/deploy/debian/torc-node.service"
    install -m 644 "$root/deploy/debian/torc-node.torc-backup.service" "$units/torc-backup.service"
    install -m 644 "$root/deploy/debian/torc-node.torc-backup.timer" "$units/torc-backup.timer"
    sed -i 's|=/usr/|=/usr/local/|; s|/usr/share/doc/torc-node/docs/|/usr/local/share/doc/torc/|' "$units"/*
    install -t "$tree/lib/torc" "$root/deploy/torc-backup"
    install -D -m 644 "$root/deploy/debian/torc-node.sysusers" "$tree/lib/sysusers.d/torc.conf"
    install -D -m 644 -t "$tree/share/torc" "$root/deploy/torc.conf"
    install -D -m 644 -t "$tree/share/torc/monitoring" "$root"/deploy/monitoring/*
}

add_documents() {
    install -D -m 644 -t "$tree/share/doc/torc" "$root"/{LICENSE,CHANGELOG.md,docs/*.md}
    install -D -m 644 -t "$tree/share/doc/torc/internals" "$root"/docs/internals/*.md
    # Debian's copyright files refer to these.
    install -D -m 644 -t "$licenses/common-licenses" /usr/share/common-licenses/*
    # shellcheck source=/dev/null
    echo "The libraries were built from these source packages of $(. /etc/os-release && echo "$PRETTY_NAME"):" \
        >"$licenses/SOURCES"
}

add_programs
add_documents
add_libraries
add_hiredis
add_service
mkdir -p "$output"
tar -czf "$output/$name.tar.gz" -C "$work" --sort=name --owner=0 --group=0 --numeric-owner "$name"
echo "$output/$name.tar.gz"

#!/usr/bin/env bash
# Unpacks the hiredis of Debian 13 (1.2) into FOLDER, beside the one that is installed, which stays as it is.
#
# usage: newer_hiredis.sh FOLDER
#
# Debian 12 has hiredis 0.14, whose reader knows no RESP3: what libtorc does where hiredis knows it would be
# tested nowhere there. Only the static library is kept, so that programs find no other at run time;
# FOLDER/pkgconfig is for PKG_CONFIG_PATH.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: newer_hiredis.sh FOLDER" >&2; exit 2; }
rm -rf "$1"
mkdir -p "$1"/pkgconfig
folder=$(readlink -f "$1")

"$(dirname "$0")/unpack_debian.sh" trixie "$folder" libhiredis-dev
cd "$folder"
library=$(dirname "$(find usr -name libhiredis.a)")
rm -f "$library"/*.so*
cat >pkgconfig/hiredis.pc <<END
Name: hiredis
Description: hiredis of Debian 13, static
Version: $(sed -n 's/^Version: *//p' "$library/pkgconfig/hiredis.pc")
Libs: -L$folder/$library -lhiredis
Cflags: -I$folder/usr/include
END

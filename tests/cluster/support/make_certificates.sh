#!/usr/bin/env bash
# Makes a certificate authority for tests, and two certificates signed by it. They stand for certificates that
# Torc has not made. Users make theirs with `torc-ring init`.
#
# usage: make_certificates.sh FOLDER
#
#   ca.crt, ca.key           the authority
#   node.crt, node.key       for nodes, as servers and as clients of each other
#   client.crt, client.key   for clients
#
# The keys are P-256, readable by their owner only. The certificates are valid for one year, for localhost,
# 127.0.0.1 and ::1. Files of these names in FOLDER are replaced.
set -euo pipefail

DAYS=365
NAMES=DNS:localhost,IP:127.0.0.1,IP:::1

[[ $# -eq 1 && $1 != -* ]] || { echo "usage: make_certificates.sh FOLDER" >&2; exit 2; }
mkdir -p "$1"
cd "$1"

# certificate NAME OPTION...: writes NAME.key and NAME.crt. The system's openssl.cnf would add extensions.
certificate() {
    local name=$1
    shift
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$name.key"
    openssl req -config /dev/null -x509 -key "$name.key" -out "$name.crt" -days "$DAYS" \
        -subj "/O=Torc test/CN=$name" -addext subjectKeyIdentifier=hash "$@"
}

signed=(-CA ca.crt -CAkey ca.key -addext authorityKeyIdentifier=keyid -addext "subjectAltName=$NAMES"
    -addext "basicConstraints=critical,CA:FALSE" -addext "keyUsage=critical,digitalSignature")

certificate ca -addext "basicConstraints=critical,CA:TRUE" -addext "keyUsage=critical,keyCertSign,cRLSign"
certificate node "${signed[@]}" -addext "extendedKeyUsage=serverAuth,clientAuth"
certificate client "${signed[@]}" -addext extendedKeyUsage=clientAuth

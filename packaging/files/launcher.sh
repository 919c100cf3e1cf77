#!/bin/sh
# Starts Hansa with the libraries of this archive, including its C library. No variable names them, so the programs
# that Hansa starts, such as etcd, use those of the system.
set -eu
home=$(readlink -f -- "$0")
home=${home%/bin/*}

# The libraries would look for these files where Debian has them.
if [ -z "${SSL_CERT_FILE:-}" ]; then
  for SSL_CERT_FILE in /etc/ssl/certs/ca-certificates.crt /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem \
    /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem "$home/share/hansa/ca-certificates.crt"; do
    if [ -r "$SSL_CERT_FILE" ]; then break; fi
  done
  export SSL_CERT_FILE
fi
if [ ! -d /usr/share/zoneinfo ]; then export TZDIR="${TZDIR:-$home/share/hansa/zoneinfo}"; fi
# The system's providers and plugins were built for other versions of these libraries. Hansa needs none.
export OPENSSL_CONF="${OPENSSL_CONF:-/dev/null}" SASL_PATH="$home/lib/sasl2"

# lib/hansa is the dynamic loader, which gives the process its name.
exec "$home/lib/hansa" --inhibit-cache --library-path "$home/lib" --argv0 hansa "$home/libexec/hansa" "$@"

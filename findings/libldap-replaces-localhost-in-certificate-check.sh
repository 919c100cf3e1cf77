#!/bin/sh
# libldap 2.5.13 (Debian 12): for the host "localhost", the certificate is checked against the machine's own name
# instead. A trusted certificate for localhost and 127.0.0.1 is therefore refused at ldaps://localhost and accepted at
# ldaps://127.0.0.1. The machine's name must not be localhost.
#
# Output:
#   localhost: refused
#   127.0.0.1: accepted
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
cd "$work"
version=2.5.13+dfsg-5
apt-get download -qq ldap-utils=$version libldap-2.5-0=$version 2>/dev/null
for package in *.deb; do dpkg -x "$package" root; done
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key -out cert -subj /CN=localhost \
  -addext subjectAltName=DNS:localhost,IP:127.0.0.1 2>/dev/null
openssl s_server -quiet -www -accept 127.0.0.1:31636 -key key -cert cert >/dev/null 2>&1 &
pid=$!
curl -sS --cacert cert --retry 30 --retry-delay 1 --retry-connrefused -o /dev/null https://localhost:31636/ 2>/dev/null
# The server does not speak LDAP. The client sends its request only if it has accepted the certificate.
outcome() {
  LD_LIBRARY_PATH=$(echo root/usr/lib/*-linux-gnu) LDAPTLS_CACERT=cert \
    timeout 3 root/usr/bin/ldapwhoami -x -d 1 -H "ldaps://$1:31636" >log 2>&1 || true
  if grep -q 'does not match' log; then echo refused; elif grep -q ldap_send_server_request log; then echo accepted; fi
}
by_name=$(outcome localhost)
by_address=$(outcome 127.0.0.1)
echo "localhost: $by_name"
echo "127.0.0.1: $by_address"
[ "$by_name" = refused ] && [ "$by_address" = accepted ]

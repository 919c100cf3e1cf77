#!/bin/sh
# libcbor 0.8.0 (Debian 12): cbor_load() refuses the tags 6 to 20 in their shortest form, which includes tag 18 of
# COSE_Sign1. It can therefore read no tagged COSE signature, such as notation's. The same tag in two bytes is accepted.
#
# Output:
#   tag 5: accepted
#   tag 18: refused
#   tag 18 in two bytes: accepted
#   tag 21: accepted
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
version=0.8.0-2+b1
apt-get download -qq libcbor-dev=$version libcbor0.8=$version 2>/dev/null
for package in *.deb; do dpkg -x "$package" root; done
cat >tags.c <<'END'
#include <cbor.h>
#include <stdio.h>

static void load(const char *name, const char *bytes, size_t size) {
  struct cbor_load_result result;
  printf("%s: %s\n", name, cbor_load((cbor_data)bytes, size, &result) ? "accepted" : "refused");
}

int main(void) {
  load("tag 5", "\xc5\x82\x01\x01", 4);
  load("tag 18", "\xd2\x84\x40\xa0\x40\x40", 6);
  load("tag 18 in two bytes", "\xd8\x12\x84\x40\xa0\x40\x40", 7);
  load("tag 21", "\xd5\x40", 2);
}
END
libraries=$(echo root/usr/lib/*-linux-gnu)
cc -Iroot/usr/include tags.c -L"$libraries" -lcbor -o tags
LD_LIBRARY_PATH=$libraries ./tags | tee output
[ "$(grep refused output)" = "tag 18: refused" ]

#!/bin/sh
# MinIO 2025-01-20 (conda-forge): ListMultipartUploads takes its prefix for a whole key. An upload to dir/key is listed
# for the prefix "dir/key" and without a prefix, but not for "dir/".
#
# Output:
#   uploads for dir/, dir/key and no prefix: 0 1 1
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
micromamba create -q -y -p "$work/env" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
MINIO_ROOT_USER=user MINIO_ROOT_PASSWORD=password MINIO_UPDATE=off MINIO_BROWSER=off \
  "$work/env/bin/minio" server --address 127.0.0.1:31391 "$work/data" >"$work/minio.log" 2>&1 &
pid=$!
url=http://127.0.0.1:31391/box
empty=$(printf '' | sha256sum | cut -d' ' -f1)
s3() { curl -fs --aws-sigv4 aws:amz:us-east-1:s3 -u user:password -H "x-amz-content-sha256: $empty" "$@"; }
count() { s3 "$url?$1" | grep -c '<Upload>' || true; }
s3 --retry 60 --retry-delay 1 --retry-all-errors -X PUT $url
s3 -X POST "$url/dir/key?uploads=" >/dev/null
counts="$(count 'prefix=dir%2F&uploads=') $(count 'prefix=dir%2Fkey&uploads=') $(count uploads=)"
echo "uploads for dir/, dir/key and no prefix: $counts"
[ "$counts" = "0 1 1" ]

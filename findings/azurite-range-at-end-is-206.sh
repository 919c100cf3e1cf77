#!/bin/sh
# azurite 3.35.0 (npm): a range that begins exactly at the end of a blob gets 206 with no bytes and a Content-Range whose
# last position precedes its first. RFC 9110 requires 416, which azurite gives only from one byte further on.
#
# Output:
#   bytes=10-10 of 10 bytes: 206 bytes 10-9/10
#   bytes=11-11 of 10 bytes: 416
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . azurite@3.35.0
key=$(printf secret | base64)
AZURITE_ACCOUNTS="account:$key" node_modules/.bin/azurite-blob --blobHost 127.0.0.1 --blobPort 31390 \
  --inMemoryPersistence --disableTelemetry --silent >azurite.log 2>&1 &
pid=$!
url=http://127.0.0.1:31390/account
curl -s --retry 60 --retry-delay 1 --retry-connrefused -o /dev/null $url
# An account SAS that may create containers and blobs, and read them.
signature=$(printf 'account\nrwc\nb\nco\n\n2100-01-01T00:00:00Z\n\n\n2019-12-12\n' |
  openssl dgst -sha256 -hmac secret -binary | base64 | sed 's/+/%2B/g')
sas="sv=2019-12-12&ss=b&srt=co&sp=rwc&se=2100-01-01T00:00:00Z&sig=$signature"
curl -fsS -X PUT "$url/box?restype=container&$sas"
curl -fsS -X PUT -H 'x-ms-blob-type: BlockBlob' -H 'Content-Type: text/plain' -d 0123456789 "$url/box/blob?$sas"
at_end=$(curl -s -o /dev/null -w '%{http_code} %header{content-range}' -r 10-10 "$url/box/blob?$sas")
beyond=$(curl -s -o /dev/null -w '%{http_code}' -r 11-11 "$url/box/blob?$sas")
echo "bytes=10-10 of 10 bytes: $at_end"
echo "bytes=11-11 of 10 bytes: $beyond"
[ "$at_end" = "206 bytes 10-9/10" ] && [ "$beyond" = 416 ]

#!/bin/sh
# wouter-preact 3.11.1: useSearchParams() decodes a query twice, first with decodeURI() and then with URLSearchParams.
# A value that contains a percent sign therefore differs from what was written.
#
# Output:
#   URLSearchParams: %41
#   useSearchParams: A
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . wouter-preact@3.11.1 preact@10.29.8 preact-render-to-string@6.5.13
cat >query.mjs <<'END'
import { h } from 'preact';
import { render } from 'preact-render-to-string';
import { Router, useSearchParams } from 'wouter-preact';

const search = new URLSearchParams({ q: '%41' }).toString();
const Value = () => useSearchParams()[0].get('q');
console.log('URLSearchParams:', new URLSearchParams(search).get('q'));
console.log('useSearchParams:', render(h(Router, { ssrPath: '/', ssrSearch: search }, h(Value))));
END
node query.mjs | tee output
grep -qx 'useSearchParams: A' output

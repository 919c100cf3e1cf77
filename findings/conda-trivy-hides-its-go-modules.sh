#!/bin/sh
# trivy 0.70.0 (conda-forge, linux-64, build hfc2019e_0): the program runs, but its first section header, which must be
# empty, is overwritten. Go's ELF reader refuses the file, so `go version -m` lists no modules, although their list is
# in the file. The program does not know its own version either.
#
# Output:
#   trivy --version: Version: dev
#   go version -m: not a Go executable
#   the list of modules is in the file
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
micromamba create --quiet --yes --prefix "$work/env" --override-channels --channel conda-forge trivy=0.70.0=hfc2019e_0
trivy=$work/env/bin/trivy
version=$("$trivy" --cache-dir "$work/cache" --version)
modules=$(go version -m "$trivy" 2>&1 | sed 's/.*: //')
echo "trivy --version: $version"
echo "go version -m: $modules"
grep -aqP '^mod\tgithub.com/aquasecurity/trivy\t' "$trivy"
echo "the list of modules is in the file"
[ "$version" = "Version: dev" ] && [ "$modules" = "not a Go executable" ]

#!/bin/sh
# Keeps HOST/hosts.toml in the working directory for each URL among the arguments, and removes the files when it ends.
# They equal the output of `hansa client-config containerd --server URL --cache-node $CACHE_NODE`.
set -e
mark="# Installed by the Helm release $RELEASE, which removes it again."
ca=cache-node-ca.pem

hosts_file() { # URL
  printf '%s\nserver = "%s"\n\n[host."%s"]\n  capabilities = ["pull"]\n' "$mark" "$1" "$CACHE_NODE"
  if [ -n "$CACHE_NODE_CA" ]; then printf '  ca = "%s"\n' $ca; fi
  printf '\n[host."%s"]\n  capabilities = ["pull", "resolve", "push"]\n' "$1"
}

is_ours() { [ "$(head -n 1 "$1/hosts.toml" 2>/dev/null)" = "$mark" ]; }

# containerd ignores the certificates in a directory once it has a hosts.toml, so they count as foreign too.
has_foreign_files() { # directory
  for file in "$1/hosts.toml" "$1"/*.crt "$1"/*.cert; do
    if [ -e "$file" ]; then return 0; fi
  done
  return 1
}

# containerd reads the files at each pull, so it must never see a part of one.
replace() { # path, content
  if [ "$(cat "$1" 2>/dev/null)" = "$2" ]; then return; fi
  printf '%s\n' "$2" >"$1.new"
  mv "$1.new" "$1"
  echo "wrote $PWD/$1"
}

install_files() { # URL
  host=${1#*://}
  if ! is_ours "$host" && has_foreign_files "$host"; then
    echo "$PWD/$host has files that this release did not install; remove them, or take $1 out of" \
      "cache.daemonSet.containerd.registries and add the cache node to that directory yourself" >&2
    exit 1
  fi
  mkdir -p "$host"
  if [ -n "$CACHE_NODE_CA" ]; then
    authority=$(cat "$CACHE_NODE_CA")
    replace "$host/$ca" "$authority"
  fi
  replace "$host/hosts.toml" "$(hosts_file "$1")"
}

remove_files() {
  for url in $urls; do
    host=${url#*://}
    if is_ours "$host"; then
      rm -f "$host/hosts.toml" "$host/$ca"
      rmdir "$host" || true
    fi
  done
}

urls=$*
trap remove_files EXIT
trap 'exit 0' TERM INT
# The loop follows a change of the authority. Only `wait` lets the shell handle a signal at once.
while true; do
  for url in $urls; do install_files "$url"; done
  sleep 10 >/dev/null 2>&1 &
  wait $!
done

#!/bin/sh
# Helm 4.2.0 (conda-forge): a failed pre-upgrade hook marks its revision as failed, but a failed pre-rollback hook leaves
# its revision pending after helm has exited. Every later upgrade is then refused. Needs Debian's etcd-server.
#
# Output:
#   after the upgrade: failed
#   after the rollback: pending-rollback
#   the next upgrade: another operation (install/upgrade/rollback) is in progress
set -eu
work=$(mktemp -d)
trap 'kill -KILL ${servers:-} 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
micromamba create --quiet --yes --prefix "$work/env" --override-channels --channel conda-forge \
  kubernetes-helm=4.2.0 kubernetes-server=1.34.3
openssl genrsa -out key 2048 2>/dev/null
echo token,admin,admin,system:masters >tokens
etcd --listen-client-urls http://127.0.0.1:14379 --advertise-client-urls http://127.0.0.1:14379 \
  --listen-peer-urls http://127.0.0.1:14380 >/dev/null 2>&1 &
servers=$!
env/bin/kube-apiserver --etcd-servers http://127.0.0.1:14379 --bind-address 127.0.0.1 --secure-port 14443 --cert-dir . \
  --advertise-address 192.0.2.1 --endpoint-reconciler-type none --token-auth-file tokens --service-account-key-file key \
  --service-account-signing-key-file key --service-account-issuer https://issuer.example >/dev/null 2>&1 &
servers="$servers $!"
curl --silent --fail --insecure --retry 120 --retry-delay 1 --retry-all-errors --oauth2-bearer token \
  https://127.0.0.1:14443/api/v1/namespaces/default >/dev/null
helm() {
  env/bin/helm --kubeconfig /dev/null --kube-apiserver https://127.0.0.1:14443 --kube-token token \
    --kube-insecure-skip-tls-verify "$@" 2>&1
}
mkdir -p chart/templates
echo '{apiVersion: v2, name: chart, version: 1.0.0}' >chart/Chart.yaml
# The hook fails because its name is invalid.
cat >chart/templates/hook.yaml <<'TEXT'
apiVersion: v1
kind: ConfigMap
metadata: {name: NOT_VALID, annotations: {helm.sh/hook: "pre-upgrade,pre-rollback"}}
TEXT
helm install release chart >/dev/null
helm upgrade release chart >/dev/null || true
upgraded=$(helm status release | sed -n 's/^STATUS: //p')
helm rollback release 1 >/dev/null || true
rolled_back=$(helm status release | sed -n 's/^STATUS: //p')
next=$(helm upgrade release chart --no-hooks | sed -n 's/.*FAILED: //p')
printf 'after the upgrade: %s\nafter the rollback: %s\nthe next upgrade: %s\n' "$upgraded" "$rolled_back" "$next"
[ "$upgraded $rolled_back" = "failed pending-rollback" ] && [ "${next#another operation}" != "$next" ]

# Runs `hansa apply` through an admin socket, as soon as its server answers. The first argument is the chart's mode, and
# the others are for the command.
mode=$1
shift
root=--root=/var/lib/hansa/data

# No pod on a bucket has a volume to share, so the Job runs a node of its own. No Service selects it.
if [ "$mode" = bucket ]; then
  hansa serve /etc/hansa/config.json &
  server=$!
fi
# Process 1 ignores a signal that it does not handle.
trap 'exit 143' TERM

until hansa namespaces list $root >/dev/null; do
  if [ -n "$server" ]; then kill -0 "$server" || exit 1; fi
  sleep 3
done
output=$(hansa apply "$@" $root 2>&1)
code=$?

if [ -n "$server" ]; then
  kill "$server"
  wait "$server"
fi
# Kubernetes shows the end of the log as the reason of a failure.
echo "$output"
exit $code

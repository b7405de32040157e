#!/bin/sh
# Starts cairnd in a pod, and decides whether it creates the cluster or joins it.
#
# An empty volume does not prove that the cluster is new: pod 0 may have lost its disk. Neither does silence: the
# others may be down. So pod 0 creates a cluster only after every other pod has said that it waits to join one.
set -eu
trap 'exit 0' TERM

case $CAIRN_ADVERTISE_HOST in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
# With kafka.enabled, the chart's first argument names the pod to clients.
case ${1:-} in --kafka-advertise=*) set -- --kafka "$any:9092" "$@" ;; esac
set -- --http "$any:8080" --grpc "$any:9080" --peer "$any:7080" "$@"

others() {
  grep -v "^$CAIRN_NODE_ID\." /etc/cairn/pods || true
}

cluster_is_new() {
  ! grep -qs '^cluster_id' "$CAIRN_DATA_DIR/meta.toml" || return 1
  while :; do
    unsure=
    for pod in $(others); do
      ! cairn --server "$pod" --timeout 2 ready --joining 2>/dev/null || continue
      ! said=$(cairn --server "$pod" --timeout 2 ready 2>&1) || return 1
      unsure="$pod: $said"
    done
    [ -n "$unsure" ] || return 0
    echo "waiting to learn whether the cluster exists: $unsure" | head -n 1 >&2
    sleep 1
  done
}

if [ "${CAIRN_NODE_ID##*-}" = 0 ] && cluster_is_new; then
  exec cairnd --bootstrap "$@"
fi
# Members need the names too, to find each other when all have new addresses.
peers=$(others | sed 's/$/:7080/' | paste -sd,)
exec cairnd --join "${peers:-none}" "$@"

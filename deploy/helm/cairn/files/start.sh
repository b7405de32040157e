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

ordinal=${CAIRN_NODE_ID##*-}
read -r first </etc/cairn/pods
found=

pods() { # FROM TO
  for n in $(seq "$1" "$2"); do echo "${CAIRN_NODE_ID%-*}-$n.${first#*.}"; done
}

# The chart's list lacks the pods that "kubectl scale" has added.
others() {
  { cat /etc/cairn/pods && pods 0 "$ordinal" && echo "$found" | tr ' ' '\n'; } |
    grep -v -e "^$CAIRN_NODE_ID\." -e '^$' | sort -u
}

addresses() {
  getent hosts "$1" | sed 's/ .*//' | grep .
}

# Adds those pods to $found. Fails if there may be more: DNS caches answers, also that a name is missing. An answer
# with this pod's address is recent. So the Service's answer must have it, and no address without a name.
find_unlisted() {
  found=$(others) named=$CAIRN_ADVERTISE_HOST
  for pod in $(pods 1 8); do # a cluster has at most nine nodes
    address=$(addresses "$pod") || continue
    found="$found $pod" named="$named $address"
  done
  addresses "$first" | grep -qxF "$CAIRN_ADVERTISE_HOST" || return 1
  all=$(addresses "${first#*.}" || addresses "$first")
  echo "$all" | grep -qxF "$CAIRN_ADVERTISE_HOST" && ! echo "$all" | grep -qvxF "$(echo "$named" | tr ' ' '\n')"
}

cluster_is_new() {
  ! grep -qs '^cluster_id' "$CAIRN_DATA_DIR/meta.toml" || return 1
  # Pods that start together need a moment to get their names.
  sleep 5
  while :; do
    unsure=
    find_unlisted || unsure="DNS does not show all pods of ${first#*.} yet; if this lasts, check clusterDomain"
    for pod in $(others); do
      ! cairn --server "$pod" --timeout 2 ready --joining 2>/dev/null || continue
      ! said=$(cairn --server "$pod" --timeout 2 ready 2>&1) || return 1
      case $said in *'the disk is full: appends'*) return 1 ;; esac # a member: proto/unready_words.hpp
      unsure="$pod: $said"
    done
    [ -n "$unsure" ] || return 0
    echo "waiting to learn whether the cluster exists: $unsure" | head -n 1 >&2
    sleep 1
  done
}

# The value of a key in the TOML file $config, without quotes. A list is joined with commas.
in_file() {
  [ -r "$config" ] || return 0
  sed 's/#.*//' "$config" | tr "\r\n\t'" '   "' |
    grep -oE "(^|[^a-z_-])$1\"? *= *(\[( *\"[^\"]*\" *,?)*|\"[^\"]*\"|true)" | sed 's/^[^=]*= *\[*//' | tr -d '" '
}

# Reads "standby" and "join" as cairnd does: a flag overrides a variable, and that the file. --join leaves the
# arguments, and returns below with the other pods.
config=${CAIRN_CONFIG:-} standby=${CAIRN_STANDBY:-} join='' previous=''
for word; do
  shift
  case $previous:$word in
    --join:* | *:--join=*) join=$join,${word#--join=} ;;
    *:--join) ;;
    *) set -- "$@" "$word" ;;
  esac
  case $previous:$(printf %s "$word" | tr '[:upper:]' '[:lower:]') in
    --config:* | *:--config=*) config=${word#--config=} ;;
    *:--standby=[0fn-]* | *:--standby=off | *:--standby=disable) standby=false ;;
    *:--standby | *:--standby=*) standby=true ;;
  esac
  previous=$word
done
standby=${standby:-$(in_file standby)}
join=${join:-${CAIRN_JOIN:-$(in_file join)}}

grep -q "^$CAIRN_NODE_ID\." /etc/cairn/pods ||
  echo "warning: the chart does not list $CAIRN_NODE_ID: set the value replicas with helm upgrade" >&2
# With either setting, the pods belong to a cluster in another site.
if [ "$ordinal" = 0 ] && [ "$standby" != true ] && [ -z "$join" ] && cluster_is_new; then
  exec cairnd --bootstrap "$@"
fi
# Members need the names too, to find each other when all have new addresses.
peers=$({ echo "$join" | tr , '\n' && others | sed 's/$/:7080/'; } | grep -vx -e none -e '' | paste -sd,)
exec cairnd --join "${peers:-none}" "$@"

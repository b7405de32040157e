# shellcheck shell=bash disable=SC2154
# The nodes of scripts/up: one directory each, with a log and a process id. Needs common.sh, and from the sourcing
# script: data_dir, nodes, program, http_first, grpc_first, peer_first, kafka_first, no_kafka, again, lock.

readonly host=127.0.0.1
readonly ready_timeout_s=60 down_timeout_s=15

node_dir() { echo "$data_dir/n$1"; }
http_port() { echo $((http_first + $1 - 1)); }
kafka_port() { echo $((kafka_first + $1 - 1)); }
peer_address() { echo "$host:$((peer_first + $1 - 1))"; }

# The highest number of a node with one of these files in its directory; 0 when there is none.
nodes_with() { # FILE...
  local number file held=0
  for number in 1 2 3 4 5 6 7 8 9; do
    for file in "$@"; do
      if [ -e "$(node_dir "$number")/$file" ]; then held=$number; fi
    done
  done
  echo "$held"
}

# Prints the node's process id, or nothing if it is not running. Another process may have reused the id of a dead
# node, so the command line must also contain the node's directory.
node_pid() { # NUMBER
  local pid dir
  dir=$(node_dir "$1")
  pid=$(cat "$dir/cairnd.pid" 2>/dev/null) || return 0
  case $pid in '' | *[!0-9]*) return 0 ;; esac
  if tr '\0' '\n' 2>/dev/null <"/proc/$pid/cmdline" | grep -qxF "$dir"; then
    echo "$pid"
  fi
}

all_run() {
  local number
  for number in $(seq "$nodes"); do
    [ -n "$(node_pid "$number")" ] || return 1
  done
}

# HTTP GET in plain bash. Prints the status line, headers and body, or nothing if the node does not answer.
http_get() { # NUMBER PATH
  (
    exec 3<>"/dev/tcp/$host/$(http_port "$1")" || exit 0
    printf 'GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n' "$2" "$host" >&3
    while IFS= read -r -t 2 line || [ -n "$line" ]; do printf '%s\n' "${line%$'\r'}"; done <&3
  ) 2>/dev/null || true
}

port_taken() { (exec 3<>"/dev/tcp/$host/$1") 2>/dev/null; }

require_port() { (($1 <= 65535)) || usage_error "--ports: there is no port $1"; }

# Otherwise some nodes would start, and keep running after another has failed.
check_port_ranges() {
  local first port used=" "
  for first in "$http_first" "$grpc_first" "$peer_first"; do
    for port in $(seq "$first" $((first + nodes - 1))); do
      require_port "$port"
      [[ $used != *" $port "* ]] ||
        usage_error "--ports: $nodes nodes would need port $port twice. Choose first ports at least $nodes apart"
      used+="$port "
    done
  done
  # Kafka's ports may overlap the others: see kafka_obstacle.
  require_port "$(kafka_port "$nodes")"
}

# Prints where a running node serves Kafka clients, or nothing if it does not.
kafka_address() { # NUMBER
  sed -nE 's/.*"kafka":"([^"]*)".*/\1/p' "$(node_dir "$1")/ports.json" 2>/dev/null || true
}

# Prints why the nodes that are not running must start without Kafka, or nothing. It decides for all of them at once,
# because clients work best if every node has the port.
kafka_obstacle() {
  local number port first remedy="stop the nodes, and give another first port as the fourth number of --ports"
  if all_run; then return; fi
  for number in $(seq "$nodes"); do
    if [ -n "$(node_pid "$number")" ]; then
      [ -z "$(kafka_address "$number")" ] || continue
      echo "n$number is running without it. To turn it on, stop the nodes and start them again" && return
    fi
    port=$(kafka_port "$number")
    for first in "$http_first" "$grpc_first" "$peer_first"; do
      if [ "$port" -ge "$first" ] && [ "$port" -lt $((first + nodes)) ]; then
        echo "port $port is one of the nodes' other ports. To turn it on, $remedy" && return
      fi
    done
    if port_taken "$port"; then
      echo "port $port is in use by another process. To turn it on, $remedy" && return
    fi
  done
}

# Comes before the first start, so that a failure leaves no node running.
check_free_ports() {
  local number first port
  for number in $(seq "$nodes"); do
    [ -z "$(node_pid "$number")" ] || continue
    for first in "$http_first" "$grpc_first" "$peer_first"; do
      port=$((first + number - 1))
      ! port_taken "$port" || die "port $port on $host is in use by another process, but node n$number needs it" \
        "(to find the process: ss -ltnp 'sport = :$port')"
    done
  done
}

start_node() { # NUMBER
  local number=$1 dir begin others=() other kafka=
  dir=$(node_dir "$number")
  if [ -n "$(node_pid "$number")" ]; then
    note "n$number is already running, and keeps its program and settings until $again --down"
    return
  fi
  for other in $(seq "$nodes"); do
    [ "$other" -eq "$number" ] || others+=("$(peer_address "$other")")
  done
  # The first node bootstraps the cluster and the others join, unless they have data on disk. If the first node has
  # lost its directory but another node has not, it must join too, to avoid a second cluster.
  begin=(--bootstrap)
  if [ "$number" -gt 1 ] || { [ ! -e "$dir/meta.toml" ] && [ "$(nodes_with meta.toml)" -gt 1 ]; }; then
    begin=(--join "$(IFS=, && echo "${others[*]}")")
  fi
  mkdir -p "$dir"
  # A variable and not a flag, because --bin may name an older cairnd, which would refuse the flag.
  [ -n "$no_kafka" ] || kafka=$host:$(kafka_port "$number")
  # A separate session keeps the node running after Ctrl-C, or after this terminal is closed.
  CAIRN_KAFKA=$kafka setsid "$program" --node-id "n$number" --data-dir "$dir" \
    --http "$host:$(http_port "$number")" --grpc "$host:$((grpc_first + number - 1))" \
    --peer "$(peer_address "$number")" "${begin[@]}" >>"$dir/cairnd.log" 2>&1 </dev/null {lock}<&- &
  echo "$!" >"$dir/cairnd.pid"
  disown "$!"
}

# Prints why a node is not ready yet, or nothing if it is ready.
node_lacks() { # NUMBER
  local answer described number
  answer=$(http_get "$1" /readyz)
  case $answer in
    "HTTP/1.1 200"*) ;;
    "") echo "no answer yet" && return ;;
    *) echo "not ready: $(sed -nE '$s/.*"detail":"([^"]*)".*/\1/p' <<<"$answer")" && return ;;
  esac
  [ "$nodes" -gt 1 ] || return 0
  # In a cluster, the node must also know a leader, and that every node is a voter.
  described=$(http_get "$1" /v1/log)
  if ! grep -q '"leader":"[^"]' <<<"$described"; then
    echo "knows no leader yet"
    return
  fi
  for number in "$1" $(seq "$nodes"); do
    if ! grep -q "{\"node\":\"n$number\",\"role\":\"voter\"" <<<"$described"; then
      if [ "$number" -eq "$1" ]; then echo "is not a voter yet"; else echo "waits for n$number to be a voter"; fi
      return
    fi
  done
}

wait_for_all() {
  local number lacks said=() begun=$SECONDS waiting=1
  while [ "$waiting" -eq 1 ]; do
    waiting=0
    for number in $(seq "$nodes"); do
      [ "${said[number]:-}" != ready ] || continue
      # node_pid does not work here: a new process may not have executed cairnd yet.
      if ! kill -0 "$(cat "$(node_dir "$number")/cairnd.pid")" 2>/dev/null; then
        tail -n 20 "$(node_dir "$number")/cairnd.log" >&2
        rm -f "$(node_dir "$number")/cairnd.pid"
        die "node n$number has exited; its last log lines are above ($(node_dir "$number")/cairnd.log)"
      fi
      lacks=$(node_lacks "$number")
      # Nodes are never ready at once, so say why only if it takes long.
      if [ "${said[number]:-}" != "${lacks:-ready}" ] && { [ -z "$lacks" ] || [ $((SECONDS - begun)) -ge 5 ]; }; then
        said[number]=${lacks:-ready}
        note "n$number: ${said[number]}"
      fi
      [ -z "$lacks" ] || waiting=1
    done
    [ "$waiting" -eq 0 ] || sleep 0.1
    if [ "$waiting" -eq 1 ] && [ $((SECONDS - begun)) -ge "$ready_timeout_s" ]; then
      for number in $(seq "$nodes"); do
        if [ "${said[number]}" != ready ]; then
          tail -n 5 "$(node_dir "$number")/cairnd.log" >&2
          warn "n$number: ${said[number]} (log: $(node_dir "$number")/cairnd.log)"
        fi
      done
      die "not every node is ready after $ready_timeout_s s; they keep running ($again --status, $again --down)"
    fi
  done
}

# Prints one line per node. Fails if any node is not running.
all_status() {
  local number pid all=0
  for number in $(seq "$nodes"); do
    pid=$(node_pid "$number")
    if [ -n "$pid" ]; then
      printf '  n%d  http://%s:%d  pid %d  /readyz: %s\n' "$number" "$host" "$(http_port "$number")" "$pid" \
        "$(http_get "$number" /readyz | sed -n '1s/^HTTP\/1.1 //p')"
    else
      printf '  n%d  is not running\n' "$number"
      all=1
    fi
  done
  return "$all"
}

down_all() {
  local number pid pids=() waited=0 left
  for number in $(seq "$nodes"); do
    pid=$(node_pid "$number")
    if [ -z "$pid" ]; then
      echo "node n$number is not running"
    else
      kill -TERM "$pid"
      pids[number]=$pid
    fi
  done
  while :; do
    left=
    for number in "${!pids[@]}"; do
      if kill -0 "${pids[number]}" 2>/dev/null; then
        left+=" n$number (pid ${pids[number]})"
      else
        echo "node n$number has stopped (pid ${pids[number]})"
        rm -f "$(node_dir "$number")/cairnd.pid"
        unset "pids[number]"
      fi
    done
    [ -n "$left" ] || return 0
    sleep 0.1
    waited=$((waited + 1))
    if [ "$waited" -ge $((down_timeout_s * 10)) ]; then
      die "still running $down_timeout_s s after SIGTERM:$left; their logs are in $data_dir/nN/cairnd.log"
    fi
  done
}

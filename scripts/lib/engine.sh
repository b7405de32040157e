# shellcheck shell=bash
# Provides a container engine for scripts/test --compose. If none is running, starts Debian's and stops it after the
# test. Builds the base image from Debian's packages and fetches compose v2, if they are missing.
# Needs common.sh, packages.sh, caf.sh and debs.sh.

readonly base_image=${CAIRN_BASE:-debian:bookworm-slim}
engine_pid=

# Warns and fails if no engine is running and none can be started.
ensure_engine() { # LOG
  local log=$1 waited=0
  command -v docker >/dev/null || install_packages compose
  if docker info >/dev/null 2>&1; then
    note "using the running container engine: $(docker version --format '{{.Server.Version}}')"
    return
  fi
  if [ "$(id -u)" -ne 0 ]; then
    warn "no container engine answers ('docker info'), and only root can start one"
    return 1
  fi
  install_packages compose
  # A killed engine leaves its pid file behind, and then refuses to start.
  if [ -s /var/run/docker.pid ] && [ "$(cat "/proc/$(cat /var/run/docker.pid)/comm" 2>/dev/null)" != dockerd ]; then
    rm -f /var/run/docker.pid
  fi
  mkdir -p "$(dirname "$log")"
  setsid dockerd >"$log" 2>&1 </dev/null &
  engine_pid=$!
  disown "$engine_pid"
  until docker info >/dev/null 2>&1; do
    sleep 0.2
    waited=$((waited + 1))
    if [ "$waited" -ge 150 ] || ! kill -0 "$engine_pid" 2>/dev/null; then
      tail -n 20 "$log" >&2
      warn "the container engine did not start (full output: $log)"
      return 1
    fi
  done
  note "started a container engine: $(docker version --format '{{.Server.Version}}') (output: $log)"
}

# Stops the engine if this script started it, and removes its network bridge.
end_engine() {
  [ -n "$engine_pid" ] || return 0
  kill "$engine_pid" 2>/dev/null || true
  while kill -0 "$engine_pid" 2>/dev/null; do sleep 0.1; done
  engine_pid=
  ip link del docker0 2>/dev/null || true
}

# `FROM debian:bookworm-slim` without a registry: builds a minimal system from this machine's apt sources. It trusts
# the same additional certificate authorities, such as a proxy's.
ensure_base_image() {
  docker image inspect "$base_image" >/dev/null 2>&1 && return
  local sources=/etc/apt/sources.list.d/debian.sources log=$cairn_cache/base-image.log
  if [ "$(id -u)" -ne 0 ] || [ ! -f "$sources" ] || [ "${base_image%%:*}" != debian ]; then
    note "the base image $base_image is missing; the engine will try to pull it"
    return
  fi
  install_packages compose
  note "building the base image $base_image from packages (about 30 s)"
  if ! mmdebstrap --variant=apt --aptopt='Acquire::Languages "none"' \
    --customize-hook='copy-in /usr/local/share/ca-certificates /usr/local/share' bookworm - "$sources" 2>"$log" |
    docker import --change 'CMD ["bash"]' - "$base_image" >/dev/null; then
    tail -n 20 "$log" >&2
    die "could not build the base image (full output: $log)"
  fi
}

# The Dockerfile's other image without a registry, if this machine has micromamba.
ensure_micromamba_image() {
  local program
  [ -z "${CAIRN_MICROMAMBA:-}" ] && program=$(command -v micromamba) || return 0
  export CAIRN_MICROMAMBA=cairn-micromamba:local
  tar -c --dereference -C "${program%/*}" --transform 's,^,bin/,' micromamba |
    docker import - "$CAIRN_MICROMAMBA" >/dev/null
}

# -> compose: the command line of compose v2.
ensure_compose() {
  local plugin=$cairn_cache/engine/docker-compose
  if docker compose version >/dev/null 2>&1; then
    compose=(docker compose)
    return
  fi
  if [ ! -x "$plugin" ]; then
    note "fetching compose v2"
    fetch_programs trixie "$cairn_cache/engine" docker-compose:usr/libexec/docker/cli-plugins/docker-compose ||
      die "this engine has no 'docker compose', and it could not be fetched"
  fi
  # shellcheck disable=SC2034 # the sourcing script runs it
  compose=("$plugin")
}

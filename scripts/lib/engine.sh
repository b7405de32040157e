# shellcheck shell=bash
# Provides a container engine for scripts/test --compose. If none is running, starts a current one and stops it after
# the test. Builds the base image from Debian's packages, if it is missing.
# Needs common.sh, packages.sh, caf.sh, debs.sh and conda.sh.

readonly base_image=${CAIRN_BASE:-debian:bookworm-slim}
readonly engine_dir=$cairn_cache/docker
engine_pid=

# Puts a current Docker first in PATH, with settings of its own, which leave the user's plugins alone.
# These programs of sid run with the C library of Debian 12. Its runc does not, so that is the system's.
# Compose is newer in conda-forge. The buildx there reports no version, so Compose would refuse it.
use_current_docker() {
  local bin=$engine_dir/bin plugins=$engine_dir/config/cli-plugins
  local package=docker.io # tidy-ok: the name of a Debian package
  command -v micromamba >/dev/null || die "--compose needs micromamba, or a running engine with 'docker compose'"
  no_skips=1 fetch_from_conda "Compose 5.5" compose docker-compose docker-compose=5.5
  if [ ! -s "$bin/docker-buildx.version" ]; then # written last
    note "fetching Docker"
    fetch_programs sid "$bin" "$package":usr/sbin/{dockerd,docker-proxy} \
      containerd:usr/bin/{containerd,containerd-shim-runc-v2} docker-cli:usr/bin/docker \
      docker-buildx:usr/libexec/docker/cli-plugins/docker-buildx || die "could not fetch Docker"
  fi
  note "Docker $(cat "$bin/$package.version") and buildx $(cat "$bin/docker-buildx.version") are in $engine_dir"
  mkdir -p "$plugins"
  ln -sf "$bin/docker-buildx" "$cairn_cache/compose/conda/bin/docker-compose" "$plugins/"
  export PATH=$bin:$PATH DOCKER_CONFIG=$engine_dir/config
}

engine_version() { docker info --format 'Docker {{.ServerVersion}} with {{.Driver}}'; }

# Warns and fails if no engine is running and none can be started.
ensure_engine() { # LOG
  local log=$1 waited=0
  if docker info >/dev/null 2>&1; then
    docker compose version >/dev/null 2>&1 || use_current_docker
    note "using the running container engine: $(engine_version)"
    return
  fi
  if [ "$(id -u)" -ne 0 ]; then
    warn "no container engine answers ('docker info'), and only root can start one"
    return 1
  fi
  use_current_docker
  install_packages compose
  # New installations of Docker use containerd's image store, so test with that. The settings and the data are our
  # own, or the containers of an installed but stopped engine would start.
  echo '{"features": {"containerd-snapshotter": true}}' >"$engine_dir/daemon.json"
  # A killed engine leaves its pid file behind, and then refuses to start.
  if [ -s /var/run/docker.pid ] && [ "$(cat "/proc/$(cat /var/run/docker.pid)/comm" 2>/dev/null)" != dockerd ]; then
    rm -f /var/run/docker.pid
  fi
  mkdir -p "$(dirname "$log")"
  setsid dockerd --config-file "$engine_dir/daemon.json" --data-root "$engine_dir/data" >"$log" 2>&1 </dev/null &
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
  note "started a container engine: $(engine_version) (output: $log)"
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

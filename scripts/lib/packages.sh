# shellcheck shell=bash
# Installs Debian packages. Checks with dpkg first, so that apt, network and root are needed only if one is missing.

# shellcheck source=scripts/lib/build_tools.sh
. "$repo_root/scripts/lib/build_tools.sh"

# To compile, package and run the node.
readonly packages_build=(
  libc6-dev ninja-build ccache mold pkg-config python3 dpkg-dev file curl ca-certificates
  libssl-dev libcurl4-openssl-dev libpugixml-dev libzstd-dev zlib1g-dev liblz4-dev libsnappy-dev
  libprotobuf-dev protobuf-compiler libnghttp2-dev
  libfmt-dev libspdlog-dev libcli11-dev libtomlplusplus-dev libsimdjson-dev
  libxxhash-dev prometheus-cpp-dev libedit-dev librdkafka-dev
  doctest-dev librapidcheck-dev libbenchmark-dev
)
# To run the tests: clients, the loop mount of the full-disk test, network and clock faults.
readonly packages_test=(
  python3-grpcio python3-protobuf protobuf-compiler-grpc python3-hpack chromium nghttp2-client wrk
  jq zstd openssl procps e2fsprogs btrfs-progs mount git
  iproute2 iptables util-linux libnetfilter-queue-dev
  python3-aiohttp python3-freezegun python3-httpx
  kcat python3-confluent-kafka python3-kafka python3-lz4 python3-snappy python3-zstandard
  python3-pip python3-pytest python3-setuptools python3-venv python3-wheel
)
# For scripts/test --long: the types of the Python client, the frameworks that it must fit into, and bench/move.py.
# Debian's compiler and CMake build the earlier releases.
readonly packages_long=(
  g++ cmake
  mypy python3-django python3-gevent python3-gunicorn python3-pydantic time
)
# For scripts/lint. The other linters come from fetch_linters (linters.sh). mypy needs the Python packages' types.
readonly packages_lint=(
  clang-22 clang-tidy-22 clang-tools-22 clang-format-14 mypy shellcheck python3-aiohttp python3-httpx python3-pytest
)
# For the sanitizers. llvm gives the names in their reports.
readonly packages_clang=(
  clang-22 libclang-rt-22-dev llvm-22
)
# For benchmarks, and the plots of bench/compare. etcd and NATS come from fetch_peers (debs.sh).
readonly packages_bench=(
  # Without munkres, apt chooses SciPy for matplotlib, and that needs a Boost that conflicts with ours.
  wrk nghttp2-client python3-munkres python3-matplotlib
)
# For scripts/test --compose on a machine without a container engine.
readonly packages_compose=(
  runc iptables iproute2 mmdebstrap debian-archive-keyring
)
# For scripts/test --package.
readonly packages_machines=(
  systemd-container mmdebstrap debian-archive-keyring
)

packages_of() { # GROUP...: prints one package per line
  local group
  for group in "$@"; do
    case $group in
      build)
        printf '%s\n' "${packages_build[@]}"
        [ "$(os_release VERSION_CODENAME)" != bookworm ] || echo grpc-proto # otherwise see pinned.sh
        ;;
      test) printf '%s\n' "${packages_test[@]}" ;;
      long) printf '%s\n' "${packages_long[@]}" ;;
      lint) printf '%s\n' "${packages_lint[@]}" ;;
      clang) printf '%s\n' "${packages_clang[@]}" ;;
      bench) printf '%s\n' "${packages_bench[@]}" ;;
      compose) printf '%s\n' "${packages_compose[@]}" ;;
      machines) printf '%s\n' "${packages_machines[@]}" ;;
      *) die "unknown package group '$group'" ;;
    esac
  done
}

missing_packages() { # GROUP...: prints the packages that are not installed, one per line
  local wanted
  mapfile -t wanted < <(packages_of "$@")
  # shellcheck disable=SC2016 # ${...} are dpkg-query's own
  dpkg-query -W -f '${db:Status-Status} ${Package}\n' "${wanted[@]}" 2>/dev/null |
    awk '$1 == "installed" { print $2 }' |
    sort -u | comm -13 - <(printf '%s\n' "${wanted[@]}" | sort -u)
}

# Run one apt at a time and wait for its lock. Ignore failing sources: the packages may still install.
apt_as_root() {
  local as_root=()
  [ "$(id -u)" -eq 0 ] || as_root=(sudo)
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8 apt-get -qq -y \
    -o DPkg::Lock::Timeout=600 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold \
    -o Acquire::Retries=3 -o Acquire::http::Timeout=30 -o Acquire::https::Timeout=30 "$@"
}

os_release() { # KEY: prints its value in /etc/os-release, or nothing
  # shellcheck source=/dev/null
  [ ! -r /etc/os-release ] || (. /etc/os-release && echo "${!1:-}")
}

# The scripts know only Debian's package names, and fetch CAF and Boost from its archive.
require_debian() {
  local name
  case $(os_release VERSION_CODENAME) in bookworm | trixie) return ;; esac
  name=$(os_release PRETTY_NAME)
  die "the scripts need Debian 12 or 13, and this is ${name:-$(uname -s)}. Use one of these instead:
  - containers: 'docker compose up --build' starts three nodes
  - the tar archive, which runs on any Linux with glibc 2.36 or newer
  - CMake, with your own CAF and Boost
See 'Other systems' in docs/start/install.md."
}

install_debian_packages() { # GROUP...
  local missing log start=$SECONDS
  require_debian
  if [[ $(os_release VERSION_CODENAME) != bookworm && " $* " == *" lint "* ]]; then
    die "the linters need the tool versions of Debian 12: run them in a container (debian:bookworm)." \
      "scripts/test works here without --ci and --all."
  fi
  mapfile -t missing < <(missing_packages "$@")
  if [ ${#missing[@]} -eq 0 ]; then
    note "all packages are installed"
    return
  fi
  note "installing ${#missing[@]} packages: ${missing[*]}"
  # sudo may be installed, and still refuse this user.
  if [ "$(id -u)" -ne 0 ] && ! { command -v sudo >/dev/null && sudo true; }; then
    die "only root can install packages. Run this as root, then try again:
  apt-get update && apt-get install --no-install-recommends ${missing[*]}"
  fi
  mkdir -p "$cairn_cache"
  log=$(mktemp "$cairn_cache/apt.XXXXXX.log")
  exec {lock}>"$cairn_cache/apt.lock"
  flock "$lock"
  apt_as_root update >"$log" 2>&1 </dev/null || note "apt-get update failed for some sources; continuing"
  if ! apt_as_root install --no-install-recommends "${missing[@]}" >>"$log" 2>&1 </dev/null; then
    tail -n 25 "$log" >&2
    die "apt could not install: ${missing[*]} (full output: $log)"
  fi
  exec {lock}>&-
  rm -f "$log"
  note "packages installed ($(elapsed "$start"))"
}

install_packages() { # GROUP...: Debian's packages, and the tools that Debian has only in older versions
  install_debian_packages "$@"
  [[ " $* " != *" build "* ]] || require_compiler_and_cmake
  [[ ! " $* " =~ \ (test|lint)\  ]] || require_node
}

# The test with real input reads the machine's package index; container images often delete it.
ensure_package_index() {
  [ -n "$(apt-cache dumpavail 2>/dev/null | head -c 1)" ] && return
  if [ "$(id -u)" -eq 0 ] || command -v sudo >/dev/null; then
    note "fetching the package index (input of a test)"
    apt_as_root update >/dev/null 2>&1 </dev/null || true
  fi
}

# shellcheck shell=bash
# Extracts single programs from packages of any Debian suite, without installing the packages. Used for etcd and NATS
# in bench/compare (bookworm's nats-server cannot sync on each write), a current Docker, and Prometheus,
# whose package would start a service.
# Needs common.sh and caf.sh (debian_archives).

# private_apt WORK_DIR URI KEYRING SUITE -> apt_options: makes apt use only that suite, with separate package lists.
private_apt() {
  local dir=$1 uri=$2 keyring=$3 suite=$4
  rm -rf "$dir"
  mkdir -p "$dir"/{sources,lists/partial,cache/archives/partial}
  {
    printf 'Types: deb\nURIs: %s\nSuites: %s\nComponents: main\n' "$uri" "$suite"
    case $keyring in /*) printf 'Signed-By: %s\n' "$keyring" ;; esac
  } >"$dir/sources/suite.sources"
  apt_options=(-qq
    -o Dir::Etc::SourceList=/dev/null
    -o Dir::Etc::SourceParts="$dir/sources"
    -o Dir::State::Lists="$dir/lists"
    -o Dir::State::status=/dev/null # or apt would choose an installed version that the suite lacks
    -o Dir::Cache="$dir/cache"
    -o Acquire::Languages=none
    -o APT::Sandbox::User=
    -o Acquire::Retries=2 -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20)
}

# fetch_programs SUITE TARGET_DIR PACKAGE:PATH...: extracts each PATH (without the leading /) from its PACKAGE into
# TARGET_DIR, and writes the package's version to PACKAGE.version there. Fails if no archive has the packages.
fetch_programs() {
  local suite=$1 target=$2 work uri keyring item package path unpacked
  shift 2
  mkdir -p "$target" "$cairn_cache"
  work=$(mktemp -d "$cairn_cache/debs.XXXXXX")
  while read -r uri keyring; do
    private_apt "$work/apt" "$uri" "$keyring" "$suite"
    apt-get "${apt_options[@]}" update >>"$work/log" 2>&1 </dev/null || continue
    unpacked=
    for item in "$@"; do
      package=${item%%:*} path=${item#*:}
      if [ "$package" != "$unpacked" ]; then
        rm -rf "$work/deb"
        mkdir -p "$work/deb/root"
        (cd "$work/deb" && apt-get "${apt_options[@]}" download "$package" && dpkg -x ./*.deb root) \
          >>"$work/log" 2>&1 </dev/null || continue 2
        unpacked=$package
      fi
      install -m755 "$work/deb/root/$path" "$target/${path##*/}" || continue 2
      (cd "$work/deb" && dpkg-deb -f ./*.deb Version) >"$target/$package.version"
    done
    rm -rf "$work"
    return 0
  done < <(debian_archives)
  tail -n 10 "$work/log" >&2 || true
  rm -rf "$work"
  return 1
}

# Fetches etcd and NATS for bench/compare. Tries the newest suite first, because both must support a sync on each write.
fetch_peers() {
  local dir=$cairn_cache/peers suite start=$SECONDS
  if [ -x "$dir/etcd" ] && [ -x "$dir/nats-server" ]; then
    note "etcd $(cat "$dir/etcd-server.version"), nats-server $(cat "$dir/nats-server.version") in $dir"
    return
  fi
  for suite in sid trixie; do
    if fetch_programs "$suite" "$dir" etcd-server:usr/bin/etcd nats-server:usr/sbin/nats-server; then
      note "etcd and nats-server of $suite are in $dir ($(elapsed "$start"))"
      return
    fi
  done
  warn "could not fetch etcd-server and nats-server; bench/compare skips missing servers"
}

# For the metrics tests: promtool checks the metrics, and prometheus scrapes them.
fetch_prometheus() {
  local dir=$cairn_cache/prometheus start=$SECONDS
  if [ -x "$dir/prometheus" ] && [ -x "$dir/promtool" ]; then
    note "prometheus $(cat "$dir/prometheus.version") in $dir"
    return
  fi
  if fetch_programs bookworm "$dir" prometheus:usr/bin/prometheus prometheus:usr/bin/promtool; then
    note "prometheus $(cat "$dir/prometheus.version") is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch prometheus" "the tests that need it are skipped"
  fi
}

# unpack_packages SUITE TARGET_DIR PACKAGE...: unpacks whole packages, for programs that need their own modules and
# libraries. TARGET_DIR appears only when it is complete. Fails if no archive has the packages.
unpack_packages() {
  local suite=$1 target=$2 work uri keyring file
  shift 2
  mkdir -p "$cairn_cache"
  work=$(mktemp -d "$cairn_cache/debs.XXXXXX")
  while read -r uri keyring; do
    private_apt "$work/apt" "$uri" "$keyring" "$suite"
    rm -rf "$work/deb"
    mkdir -p "$work/deb/root"
    (cd "$work/deb" && apt-get "${apt_options[@]}" update && apt-get "${apt_options[@]}" download "$@") \
      >>"$work/log" 2>&1 </dev/null || continue
    for file in "$work"/deb/*.deb; do
      dpkg -x "$file" "$work/deb/root" 2>>"$work/log" || continue 2
    done
    rm -rf "$target"
    mv "$work/deb/root" "$target"
    rm -rf "$work"
    return 0
  done < <(debian_archives)
  tail -n 10 "$work/log" >&2 || true
  rm -rf "$work"
  return 1
}

# For the tests of log shippers: syslog-ng with its HTTP module, and the libraries that a bare system lacks.
fetch_syslog_ng() {
  local dir=$cairn_cache/syslog-ng start=$SECONDS
  if [ -x "$dir/usr/sbin/syslog-ng" ]; then
    note "syslog-ng in $dir"
  elif unpack_packages bookworm "$dir" syslog-ng-core syslog-ng-mod-http libcap2 libglib2.0-0 libivykis0 libjson-c5 \
    libnet1 libnsl2 libpcre3 libtirpc3 libwrap0; then
    note "syslog-ng is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch syslog-ng" "the test that needs it is skipped"
  fi
}

# For the test of the Kafka port: rsyslog with its Kafka module. The package kcat brings librdkafka.
fetch_rsyslog() {
  local dir=$cairn_cache/rsyslog start=$SECONDS
  if [ -x "$dir/usr/sbin/rsyslogd" ]; then
    note "rsyslog in $dir"
  elif unpack_packages bookworm "$dir" rsyslog rsyslog-kafka libestr0 libfastjson4 liblognorm5; then
    note "rsyslog is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch rsyslog" "the test that needs it is skipped"
  fi
}

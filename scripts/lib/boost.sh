# shellcheck shell=bash
# Boost's headers, from Debian 13's package, unpacked once per user. Debian 12 has Boost 1.81, whose HTTP parser has a
# wrong assertion that any client can trigger, and no limit for trailers.
#
# find_boost sets boost_root. If the environment sets BOOST_ROOT, that installation is used instead.
# Needs common.sh, caf.sh (debian_archives) and debs.sh (private_apt).

readonly boost_version=1.88.0
readonly boost_suite=trixie
# Only the headers are used, so one package and one checksum serve all architectures.
readonly boost_package=libboost1.88-dev:amd64=1.88.0-1
readonly boost_deb=libboost1.88-dev_1.88.0-1_amd64.deb
readonly boost_sha256=4f9599afe8039a130320325e6bcb41b135f3c607ab678c643ae1ef29f411cada

boost_deb_ok() { # FILE
  [ -f "$1" ] && echo "$boost_sha256  $1" | sha256sum --check --status 2>/dev/null
}

fetch_boost() { # WORK_DIR -> $cairn_cache/downloads/$boost_deb, checked
  local work=$1 target=$cairn_cache/downloads/$boost_deb uri keyring apt_options=()
  boost_deb_ok "$target" && return
  mkdir -p "$cairn_cache/downloads"
  : >"$work/log"
  while read -r uri keyring; do
    private_apt "$work/apt" "$uri" "$keyring" "$boost_suite"
    # An outdated mirror is fine: the version is fixed, and the SHA-256 is checked.
    apt_options+=(-o APT::Architectures=amd64 -o Acquire::Check-Valid-Until=false -o Acquire::Check-Date=false)
    (cd "$work" && apt-get "${apt_options[@]}" update && apt-get "${apt_options[@]}" download "$boost_package") \
      >>"$work/log" 2>&1 </dev/null || continue
    if boost_deb_ok "$work/$boost_deb"; then
      mv -f "$work/$boost_deb" "$target"
      return
    fi
    echo "$uri: SHA-256 is not $boost_sha256" >>"$work/log"
    rm -f "$work/$boost_deb"
  done < <(debian_archives)
  [ -s "$work/log" ] || echo "apt has no source for the component main of this Debian release" >>"$work/log"
  tail -n 20 "$work/log" >&2
  rm -rf "$work"
  die "could not fetch $boost_deb from Debian's suite $boost_suite. Either put that file (SHA-256 $boost_sha256)" \
    "into $cairn_cache/downloads, or set BOOST_ROOT to a directory with include/boost of Boost $boost_version or later."
}

find_boost() { # -> boost_root
  local start=$SECONDS lock work
  if [ -n "${BOOST_ROOT:-}" ]; then
    [ -f "$BOOST_ROOT/include/boost/version.hpp" ] ||
      die "BOOST_ROOT=$BOOST_ROOT is not a Boost installation: include/boost/version.hpp is missing"
    boost_root=$BOOST_ROOT
    return
  fi
  boost_root=$cairn_cache/boost-$boost_version
  [ -d "$boost_root" ] && return
  mkdir -p "$cairn_cache"
  exec {lock}>"$cairn_cache/boost.lock"
  flock "$lock"
  if [ ! -d "$boost_root" ]; then
    # Remove the files of interrupted runs. The lock keeps other runs out.
    rm -rf "$cairn_cache"/boost.??????
    work=$(mktemp -d "$cairn_cache/boost.XXXXXX")
    fetch_boost "$work"
    mkdir "$work/root"
    dpkg-deb --fsys-tarfile "$cairn_cache/downloads/$boost_deb" |
      tar -x -C "$work/root" --strip-components=2 ./usr/include/boost
    # Rename last, so that an interrupted run leaves nothing that would be used.
    mv -T "$work/root" "$boost_root"
    rm -rf "$work"
    note "Boost $boost_version is in $boost_root ($(elapsed "$start"))"
  fi
  exec {lock}>&-
}

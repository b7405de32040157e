# shellcheck shell=bash
# Boost's headers, from Debian 13's package, unpacked once per user. Debian 12 has Boost 1.81, whose HTTP parser has a
# wrong assertion that any client can trigger, and no limit for trailers.
#
# find_boost sets boost_root. If the environment sets BOOST_ROOT, that installation is used instead.
# Needs common.sh and pinned.sh.

readonly boost_version=1.88.0
readonly boost_suite=trixie
readonly boost_deb=libboost1.88-dev_1.88.0-1_amd64.deb
readonly boost_sha256=4f9599afe8039a130320325e6bcb41b135f3c607ab678c643ae1ef29f411cada
readonly boost_tarball=boost_1_88_0.tar.bz2
readonly boost_url=https://archives.boost.io/release/$boost_version/source/$boost_tarball
boost_tarball_sha256=46d9d2c06637b219270877c9e16155cbd015b6dc84349af064c088e9b5b12f7b

unpack_boost() { # DIR
  if ! is_downloaded "$boost_tarball" "$boost_tarball_sha256"; then
    if download_from_debian "$boost_deb" "$boost_sha256" fetch_deb_from "$boost_suite" "$boost_deb"; then
      unpack_deb "$boost_deb" include/boost "$1"
      return
    fi
    download_from_site "$boost_tarball" "$boost_tarball_sha256" "$boost_url" \
      "set BOOST_ROOT to a directory with include/boost of Boost $boost_version or later"
  fi
  mkdir "$1/include"
  tar -xf "$cairn_cache/downloads/$boost_tarball" -C "$1/include" --no-same-owner --strip-components=1 \
    "${boost_tarball%%.*}/boost"
}

find_boost() { # -> boost_root
  if [ -n "${BOOST_ROOT:-}" ]; then
    [ -f "$BOOST_ROOT/include/boost/version.hpp" ] ||
      die "BOOST_ROOT=$BOOST_ROOT is not a Boost installation: include/boost/version.hpp is missing"
    boost_root=$BOOST_ROOT
    return
  fi
  boost_root=$cairn_cache/boost-$boost_version
  unpack_once "$boost_root" unpack_boost
}

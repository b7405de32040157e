# shellcheck shell=bash disable=SC2154
# Source files that one of Debian 12 and 13 lacks. They come from a package of the other, with a fixed checksum, which
# is unpacked once per user. Needs common.sh, downloads.sh and debs.sh (private_apt).

fetch_deb_from() { # SUITE NAME_VERSION_ARCH.deb URI KEYRING WORK_DIR -> that file in WORK_DIR
  local suite=$1 deb=$2 uri=$3 keyring=$4 work=$5 name version apt_options=()
  IFS=_ read -r name version _ <<<"$deb"
  private_apt "$work/apt" "$uri" "$keyring" "$suite"
  # No machine code is used, so one package serves all architectures. An outdated mirror is fine too.
  apt_options+=(-o APT::Architectures=amd64 -o Acquire::Check-Valid-Until=false -o Acquire::Check-Date=false)
  (cd "$work" && apt-get "${apt_options[@]}" update && apt-get "${apt_options[@]}" download "$name:amd64=$version")
}

unpack_deb() { # DEB FOLDER DIR: usr/FOLDER of a downloaded package becomes DIR/FOLDER
  dpkg-deb --fsys-tarfile "$cairn_cache/downloads/$1" | tar -x -C "$3" --strip-components=2 "./usr/$2"
}

# unpack_once TARGET COMMAND: unless TARGET exists, `COMMAND DIR` fills a directory that then becomes TARGET.
unpack_once() {
  local target=$1 start=$SECONDS lock work=$cairn_cache/pinned.work
  [ -d "$target" ] && return
  require_debian
  mkdir -p "$cairn_cache"
  exec {lock}>"$cairn_cache/pinned.lock"
  flock "$lock"
  if [ ! -d "$target" ]; then
    # Remove the files of interrupted runs. The lock keeps other runs out.
    rm -rf "$work"
    mkdir "$work"
    "$2" "$work"
    # Rename last, so that an interrupted run leaves nothing that would be used.
    mv -T "$work" "$target"
    note "unpacked $target ($(elapsed "$start"))"
  fi
  exec {lock}>&-
}

unpack_grpc_proto() { # DIR
  local deb=grpc-proto_0.0~git20230110.6956c0e-1_all.deb
  local sha256=9e6c3d8ada403562d30d0774caea6811dce17c763ff6734f0975fefa17cf333e
  download_from_debian "$deb" "$sha256" fetch_deb_from bookworm "$deb" ||
    ask_for_download "$deb" "$sha256" "Debian 12" \
      "give CMake -DGRPC_PROTO_DIR=DIR, where DIR has grpc/health/v1/health.proto"
  unpack_deb "$deb" share/grpc-proto "$1"
}

# gRPC's definitions of health checks and reflection. Debian 13 has no package with them.
print_grpc_proto() {
  local target=$cairn_cache/grpc-proto-20230110
  unpack_once "$target" unpack_grpc_proto
  printf '%s\n' "$target/share/grpc-proto"
}

# shellcheck shell=bash
# GCC, CMake and Node.js. Debian's are too old, so they are expected in PATH. One that is missing there, or too old, is
# fetched from conda-forge with micromamba. It then appears in $cairn_tools, which common.sh puts first in PATH.
# Needs common.sh.

has_version() { # MINIMUM COMMAND...: whether the first number that the command prints is at least MINIMUM
  local minimum=$1 printed
  printed=$("${@:2}" 2>/dev/null) && [[ $printed =~ [0-9]+(\.[0-9]+)* ]] &&
    printf '%s\n' "$minimum" "${BASH_REMATCH[0]}" | sort --version-sort --check=quiet
}

# conda's compiler has its own system headers, and puts its folder into every program's search path. The options
# undo both, so that it builds against Debian's libraries.
link_gcc() { # PREFIX
  local name specs=("$1"/lib/gcc/*/*/builtin.specs)
  for name in cc gcov gcc c++ g++; do
    local words=("$1"/bin/*-conda-linux-gnu-"$name")
    [ "$name" = gcov ] || words+=(--sysroot=/ "-specs=${specs[0]}")
    printf '#!/bin/bash\nexec %s "$@"\n' "${words[*]@Q}" | install -m755 /dev/stdin "$cairn_tools/$name"
  done
}
link_cmake() { ln -sf "$1"/bin/{cpack,ctest,cmake} "$cairn_tools"; }
link_node() { ln -sf "$1"/bin/{npm,npx,node} "$cairn_tools"; }

# require_tool NAME VERSION PACKAGE LINK COMMAND...: COMMAND prints the version. `LINK PREFIX` fills $cairn_tools, and
# adds the program of COMMAND last, so that an interrupted run is repeated.
require_tool() {
  local name=$1 version=$2 package=$3 link=$4 prefix=$cairn_cache/tools/$3 start=$SECONDS lock
  shift 4
  has_version "$version" "$@" && return
  command -v micromamba >/dev/null ||
    die "Cairn needs $name $version or later, and '$*' prints: $("$@" 2>&1 | head -n 1)
Put a newer one first in PATH. Or install micromamba (see mamba.readthedocs.io), and this script fetches it.
'docker compose up --build' needs neither."
  lock_folder "$cairn_tools" "download of a tool"
  hash -r
  if ! has_version "$version" "$@"; then
    note "fetching $name $version from conda-forge"
    rm -rf "$prefix"
    run_logged "$prefix.log" micromamba create -y -p "$prefix" --override-channels -c conda-forge "$package=$version"
    "$link" "$prefix"
    hash -r
    note "$name is in $cairn_tools ($(elapsed "$start"))"
  fi
  exec {lock}<&-
}

require_compiler_and_cmake() {
  local platform
  platform=$(uname -m | sed s/x86_//) # as conda names it
  # If the user has chosen a compiler, CMake checks it.
  [ -n "${CXX:-}" ] || require_tool GCC 16 "gxx_impl_linux-$platform" link_gcc g++ -dumpfullversion
  require_tool CMake 4.4 cmake link_cmake cmake --version
}

require_node() { require_tool Node.js 26 nodejs link_node node --version; }

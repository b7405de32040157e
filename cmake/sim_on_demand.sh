#!/usr/bin/env bash
# CMake copies this script to bin/cairn-sim in the build folder, where `cairn sim` looks for the simulator. It builds
# the real program if that is missing or out of date, and then runs it. With --build-only it does not run it.
set -euo pipefail
export PATH # the compiler needs it, even if our caller has none
source_dir="@PROJECT_SOURCE_DIR@"
build_dir="@PROJECT_BINARY_DIR@"
build_tool="@CMAKE_MAKE_PROGRAM@"
# shellcheck source=scripts/lib/common.sh
. "$source_dir/scripts/lib/common.sh"
# shellcheck source=scripts/lib/memory.sh
. "$source_dir/scripts/lib/memory.sh"

# Writes nothing, so it needs no lock, and works for every user.
is_current() {
  local steps
  [ -f "$build_dir/build.ninja" ] || return 1
  [ -z "$(find "$source_dir"/{CMakeLists.txt,actors,apps,cmake,net,proto,storage} -name node_modules -prune -o \
    \( -name CMakeLists.txt -o -name '*.cmake' \) -newer "$build_dir/build.ninja" -print 2>/dev/null)" ] || return 1
  steps=$("$build_tool" -C "$build_dir" -f sim/dry.ninja -n cairn-sim 2>&1) && [[ $steps != *Linking* ]]
}

build_simulator() {
  local owner jobs as_owner=() log=$build_dir/sim/build.log
  [ -w "$build_dir" ] || die "the simulator must be built first: run 'cairn sim' as the owner of $build_dir"
  owner=$(stat -c %U "$build_dir")
  # `sudo cmake --install` must not leave files that the owner cannot replace.
  if [ "$EUID" -eq 0 ] && [ "$owner" != root ] && [ "$owner" != UNKNOWN ]; then
    as_owner=(setpriv --reuid "$owner" --regid "$(id -g "$owner")" --init-groups --reset-env)
  fi
  jobs=$(build_jobs)
  echo "cairn: building the simulator, which can take a few minutes" >&2
  # Bash handles a signal at once only while it is in `wait`.
  flock 9 &
  wait $!
  rm -f "$log"
  "${as_owner[@]}" "$build_tool" -C "$build_dir" -j "$jobs" cairn-sim >"$log" 2>&1 &
  if ! wait $!; then
    tail -n 40 "$log" >&2
    die "could not build the simulator (full output: $log)"
  fi
}

trap 'kill $(jobs -p) 2>/dev/null || true; wait; exit 130' INT TERM
is_current || build_simulator 9<"$build_dir" # for the lock, which scripts/build takes too
[ "$*" = --build-only ] || exec "$build_dir/sim/cairn-sim" "$@"

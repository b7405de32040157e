# shellcheck shell=bash
# Configures and builds a preset. Needs common.sh, packages.sh and caf.sh.

caf_variant_of_preset() { # PRESET
  case $1 in
    tsan) echo tsan ;;
    # libstdc++ does not annotate containers for AddressSanitizer, so an uninstrumented CAF causes no false positives.
    *) echo release ;;
  esac
}

package_groups_of_preset() { # PRESET
  case $1 in
    asan | asan-nodes | tsan) echo build clang ;;
    lint) echo build lint ;;
    *) echo build ;;
  esac
}

require_preset() { # PRESET
  local known
  known=$(sed -n '/"configurePresets"/,/^  \]/s/.*{"name": "\([^"]*\)", "inherits".*/\1/p' \
    "$repo_root/CMakePresets.json" | tr '\n' ' ')
  case " $known" in
    *" $1 "*) ;;
    *) usage_error "unknown preset '$1'; choose one of: $known" ;;
  esac
}

# Whether the CMake and the compiler that a build folder uses still exist. The user may delete fetched tools.
has_cached_tools() { # BUILD_DIR
  local tool
  while read -r tool; do
    command -v "$tool" >/dev/null || return 1
  done < <(sed -En 's/^CMAKE_(COMMAND|CXX_COMPILER):[A-Z]+=//p' "$1/CMakeCache.txt")
}

configure_preset() { # PRESET, with caf_root set
  local preset=$1 dir=$repo_root/build/$1
  local args=(--preset "$preset" "-DCAF_ROOT=$caf_root")
  if [ -f "$dir/CMakeCache.txt" ]; then
    # ninja runs CMake again when a CMake file changes, but not when a missing test dependency has been installed
    # (scripts/up installs less than scripts/test). So run CMake here if anything was not found.
    if grep -qxF -e "CAF_ROOT:UNINITIALIZED=$caf_root" -e "CAF_ROOT:PATH=$caf_root" "$dir/CMakeCache.txt" &&
      cmp -s "$repo_root/CMakePresets.json" "$dir/presets.json" && has_cached_tools "$dir"; then
      if [ -f "$dir/build.ninja" ] && ! grep -qE '^(CAIRN|netfilter)_.*-NOTFOUND$' "$dir/CMakeCache.txt"; then
        return
      fi
    else
      # The cache has the old path of CAF, or the old compiler, so discard it.
      args+=(--fresh)
    fi
  fi
  (cd "$repo_root" && run_logged "$dir/configure.log" cmake "${args[@]}")
  cp "$repo_root/CMakePresets.json" "$dir/presets.json"
}

# Prints `WEIGHT OBJECT` for each object that ninja will compile. The other steps take next to no time. Joined sources
# count with their bytes, and with an allowance for their headers.
weigh_steps() { # BUILD_DIR [TARGET...]
  local dir=$1 object bytes
  # A dry run of build.ninja ends at once, because CMake's check of its file patterns might write that file again.
  echo 'include build.ninja' >"$dir/dry.ninja"
  ninja -C "$dir" -f dry.ninja -n "${@:2}" 2>/dev/null | sed -n 's/.*Building CXX object //p' | while read -r object; do
    bytes=0
    [[ $object != */Unity/* ]] ||
      bytes=$(sed -n 's/^#include "\(.*\)"$/\1/p' "$dir/${object%.o}" | xargs -d '\n' cat 2>/dev/null | wc -c)
    echo "$((bytes + 15000)) $object"
  done || true
}

# Progress of the build: "[57/138] 3 min 10 s, about 4 min left". A large unit compiles for minutes, so much of the
# elapsed time has gone into unfinished ones. The speed therefore comes from the durations that ninja has recorded.
build_progress() { # BUILD_DIR JOBS START
  awk -v jobs="$2" -v seconds=$((SECONDS - $3)) -v elapsed="$(elapsed "$3")" '
    function min(a, b) { return a < b ? a : b }
    FILENAME == ARGV[1] { weight[$2] = $1; all += $1; unfinished++; next }
    FILENAME == ARGV[2] { took[$4] = ($2 - $1) / 1000; next }
    # The checks of CMake have a counter of their own.
    /^\[[0-9]+\/[0-9]+\] / && $2 !~ /^Re-/ {
      counter = $1
      if ($NF in weight) { built += weight[$NF]; spent += took[$NF]; unfinished-- }
    }
    END {
      printf "%s", counter ? counter " " elapsed : elapsed ", the first steps are still running"
      if (built <= all / 20 || unfinished <= 0) exit
      work = spent * (all - built) / built
      work -= min(jobs * seconds - spent, work / 2) # what the running compilers have already done
      printf ", about %d min left", 1 + work / min(jobs, unfinished) / 60
    }' "$1/build.weights" <(cat "$1/.ninja_log" 2>/dev/null) "$1/build.log"
}

# Shows progress: on a terminal it updates one line, otherwise it prints a line every 30 s.
build_preset() { # PRESET [TARGET...]
  local preset=$1 dir=$repo_root/build/$1 start=$SECONDS shown=$SECONDS every=30 line='      %s\n' ninja_pid jobs
  shift
  jobs=$(build_jobs)
  [ ! -t 2 ] || every=2 line='\r\033[K      %s'
  # If CMake must run again, that changes the steps, so it comes before they are weighed.
  run_logged "$dir/build.log" ninja -C "$dir" build.ninja
  weigh_steps "$dir" "$@" >"$dir/build.weights"
  NINJA_STATUS='[%f/%t] ' "${until_exit[@]}" ninja -C "$dir" -j "$jobs" "$@" >"$dir/build.log" 2>&1 </dev/null &
  ninja_pid=$!
  while kill -0 "$ninja_pid" 2>/dev/null; do
    sleep 0.1
    if [ $((SECONDS - shown)) -ge "$every" ]; then
      shown=$SECONDS
      # shellcheck disable=SC2059 # the format is one of the two above
      printf "$line" "$(build_progress "$dir" "$jobs" "$start")" >&2
    fi
  done
  [ ! -t 2 ] || printf '\r\033[K' >&2
  if ! wait "$ninja_pid"; then
    grep -a -A 25 -m 3 '^FAILED:' "$dir/build.log" >&2 || tail -n 40 "$dir/build.log" >&2
    ! grep -aqE 'Killed signal terminated program|(^|: )Killed$' "$dir/build.log" ||
      warn "a compiler was killed, probably for lack of memory. Close other programs, or set" \
        "CMAKE_BUILD_PARALLEL_LEVEL=1. The next run continues where this one stopped."
    die "the build of preset $preset failed (full output: $dir/build.log)"
  fi
  note "preset $preset is built ($(elapsed "$start"))"
}

# Builds a preset. The Debian packages must already be installed.
build() { # PRESET [TARGET...]
  find_caf "$(caf_variant_of_preset "$1")"
  # Neither CMake nor ninja can share its folder. `cairn sim` takes this lock too.
  local lock
  lock_folder "$repo_root/build/$1" build
  configure_preset "$1"
  build_preset "$@"
  exec {lock}<&-
}

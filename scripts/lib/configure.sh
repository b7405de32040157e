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

configure_preset() { # PRESET, with caf_root set
  local preset=$1 dir=$repo_root/build/$1
  local args=(--preset "$preset" "-DCAF_ROOT=$caf_root")
  if [ -f "$dir/CMakeCache.txt" ]; then
    # ninja runs CMake again when a CMake file changes, but not when a missing test dependency has been installed
    # (scripts/up installs less than scripts/test). So run CMake here if anything was not found.
    if grep -qxF -e "CAF_ROOT:UNINITIALIZED=$caf_root" -e "CAF_ROOT:PATH=$caf_root" "$dir/CMakeCache.txt" &&
      cmp -s "$repo_root/CMakePresets.json" "$dir/presets.json"; then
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

# Progress of the build, from ninja's counter: "[57/138] 3 min 10 s, about 4 min left".
build_progress() { # LOG START
  local counts built steps seconds=$((SECONDS - $2))
  counts=$(grep -ao '^\[[0-9]*/[0-9]*\]' "$1" | tail -n 1)
  IFS=/ read -r built steps <<<"${counts//[][]/}"
  printf '%s %s' "$counts" "$(elapsed "$2")"
  if [ "${built:-0}" -ge 10 ]; then
    printf ', about %d min left' $((1 + seconds * (steps - built) / built / 60))
  fi
}

# Shows progress: on a terminal it updates one line, otherwise it prints a line every 30 s.
build_preset() { # PRESET [TARGET...]
  local preset=$1 dir=$repo_root/build/$1 start=$SECONDS shown=$SECONDS every=30 line='      %s\n' ninja_pid
  shift
  [ ! -t 2 ] || every=2 line='\r\033[K      %s'
  NINJA_STATUS='[%f/%t] ' ninja -C "$dir" "$@" >"$dir/build.log" 2>&1 </dev/null &
  ninja_pid=$!
  while kill -0 "$ninja_pid" 2>/dev/null; do
    sleep 0.1
    if [ $((SECONDS - shown)) -ge "$every" ]; then
      shown=$SECONDS
      # shellcheck disable=SC2059 # the format is one of the two above
      printf "$line" "$(build_progress "$dir/build.log" "$start")" >&2
    fi
  done
  [ ! -t 2 ] || printf '\r\033[K' >&2
  if ! wait "$ninja_pid"; then
    grep -a -A 25 -m 3 '^FAILED:' "$dir/build.log" >&2 || tail -n 40 "$dir/build.log" >&2
    die "the build of preset $preset failed (full output: $dir/build.log)"
  fi
  note "preset $preset is built ($(elapsed "$start"))"
}

# Builds a preset. The Debian packages must already be installed.
build() { # PRESET [TARGET...]
  find_caf "$(caf_variant_of_preset "$1")"
  configure_preset "$1"
  build_preset "$@"
}

# shellcheck shell=bash
# How much memory a build may use, and how many compilers fit into it. CMake uses memory_mib too.

readonly compiler_mib=2560 # for the largest unit

# Prints the machine's memory, or the limit of the container or service that we run in, if that is lower.
memory_mib() { # ROOT: the folder with proc and sys
  local root=${1%/} mib controllers group file bytes
  mib=$(awk '$1 == "MemTotal:" { print int($2 / 1024) }' "$root/proc/meminfo")
  while IFS=: read -r _ controllers group; do
    case ,$controllers, in
      ,,) file=memory.max ;; # version 2 of control groups
      *,memory,*) file=memory.limit_in_bytes ;;
      *) continue ;;
    esac
    # The limits of all enclosing groups apply too.
    while true; do
      bytes=$(cat "$root/sys/fs/cgroup/$controllers$group/$file" 2>/dev/null) || true
      if [[ $bytes =~ ^[0-9]+$ ]] && [ $((bytes >> 20)) -lt "$mib" ]; then mib=$((bytes >> 20)); fi
      [[ $group == */* ]] || break
      group=${group%/*}
    done
  done < <(cat "$root/proc/self/cgroup" 2>/dev/null)
  echo "$mib"
}

# Prints how many compilers to run at once. Needs common.sh.
jobs_for() { # MEMORY_MIB JOBS_FOR_THE_PROCESSORS
  local fitting=$(($1 / compiler_mib))
  if [ "$fitting" -eq 0 ]; then
    warn "the build needs $compiler_mib MiB of memory, and this machine or container has $1 MiB. Unless it has" \
      "swap space, the compiler may be killed. Add memory, or run scripts/package on another machine."
    fitting=1
  fi
  if [ -n "${CMAKE_BUILD_PARALLEL_LEVEL:-}" ]; then
    [[ $CMAKE_BUILD_PARALLEL_LEVEL =~ ^[1-9][0-9]*$ ]] ||
      die "CMAKE_BUILD_PARALLEL_LEVEL must be a number above 0, not '$CMAKE_BUILD_PARALLEL_LEVEL'"
    echo "$CMAKE_BUILD_PARALLEL_LEVEL"
  else
    echo $((fitting < $2 ? fitting : $2))
  fi
}

build_jobs() {
  local usual
  # Unlike nproc, ninja knows a container's share of the processors.
  usual=$(ninja --help 2>&1 | sed -n 's/^ *-j .*default=\([0-9]*\).*/\1/p') || true
  jobs_for "$(memory_mib /)" "${usual:-$(nproc)}"
}

# shellcheck shell=bash
# Shared by all scripts: paths, progress messages and errors.
# Sourced, never run. The sourcing script has set `set -euo pipefail`.

repo_root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)
readonly repo_root
readonly script_name=${0##*/}

# HOME may be unset, for example for root in a container. The per-user cache needs it.
if [ -z "${HOME:-}" ]; then
  HOME=$(getent passwd "$(id -u)" | cut -d: -f6)
  export HOME="${HOME:-/root}"
fi
cairn_cache=${CAIRN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/cairn}
cairn_tools=$cairn_cache/tools/bin # see build_tools.sh
[[ $PATH == "$cairn_tools":* ]] || PATH=$cairn_tools:$PATH

# Without a trap, Bash goes on after Ctrl-C if its current command ends normally, as a short one may.
trap 'trap - INT; kill -INT $$' INT

# Prints progress as `[2/5] CAF ...`. The calling script sets step_count.
step_now=0
step_count=${step_count:-0}
step() {
  step_now=$((step_now + 1))
  printf '[%d/%d] %s\n' "$step_now" "$step_count" "$*" >&2
}
note() { printf '      %s\n' "$*" >&2; }
warn() { printf '%s: warning: %s\n' "$script_name" "$*" >&2; }
die() {
  printf '%s: %s\n' "$script_name" "$*" >&2
  exit 1
}
usage_error() {
  printf '%s: %s (see %s --help)\n' "$script_name" "$*" "$0" >&2
  exit 2
}

# lacking PROBLEM WHAT_IS_SKIPPED: a tool of the tests is missing. That is an error if the script has set no_skips.
no_skips=
skipped=()
lacking() {
  [ -z "$no_skips" ] || die "$1; --no-skips makes this an error"
  warn "$1; $2"
  skipped+=("$1; $2")
}

# The comment block at the top of the calling script is its help text.
print_help() { awk 'NR > 1 && !/^#/ { exit } NR > 1 { sub(/^# ?/, ""); print }' "$0"; }

# elapsed SECONDS_START -> "1 min 05 s"
elapsed() {
  local seconds=$((SECONDS - $1))
  if [ "$seconds" -ge 60 ]; then
    printf '%d min %02d s' $((seconds / 60)) $((seconds % 60))
  else
    printf '%d s' "$seconds"
  fi
}

# lock_folder DIR HOLDER: creates and locks DIR, and sets `lock` to the descriptor. Child processes inherit it, and
# the lock ends when all have closed it: `exec {lock}<&-`.
lock_folder() {
  mkdir -p "$1"
  exec {lock}<"$1"
  flock -n "$lock" || {
    note "another $2 is running in $1; waiting for it"
    flock "$lock"
  }
}

# A prefix for a long command: it gets SIGTERM when the script ends, even if only the script was killed.
readonly until_exit=(setpriv --pdeathsig TERM)

# run_logged LOG COMMAND...: writes the output to LOG, and shows its end only if the command fails.
run_logged() {
  local log=$1
  shift
  mkdir -p "$(dirname "$log")"
  if ! "$@" >"$log" 2>&1 </dev/null; then
    tail -n 40 "$log" >&2
    die "failed: $* (full output: $log)"
  fi
}

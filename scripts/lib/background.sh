# shellcheck shell=bash disable=SC2154
# Runs one job in the background while the script does something else. Needs common.sh.

background_pid=
background_log=

# The job must not read from the terminal. If the script ends first, its EXIT trap stops the job.
start_background() { # NICENESS COMMAND...
  [ -z "$background_pid" ] || die "a background job is already running"
  background_log=$(mktemp)
  trap stop_background EXIT
  # The job gets a process group, so that one signal stops all of it. It must stay in our session: Linux shares the
  # processors equally between sessions, whatever their niceness.
  set -m
  (
    set +m
    renice "$1" -p "$BASHPID" >/dev/null 2>&1 || true
    "${@:2}"
  ) >"$background_log" 2>&1 </dev/null &
  background_pid=$!
  set +m
}

stop_background() {
  [ -n "$background_pid" ] || return 0
  kill -- "-$background_pid" 2>/dev/null || true
  wait "$background_pid" 2>/dev/null || true
  rm -f "$background_log"
}

# Waits for the job, shows its output, and returns its exit code. If no job was started, runs the command instead.
finish_background() { # COMMAND...
  local code=0
  if [ -z "$background_pid" ]; then
    "$@"
    return
  fi
  renice "$(nice)" -g "$background_pid" >/dev/null 2>&1 || true # only root may raise a priority
  # If a signal arrives while Bash starts a foreground command, the EXIT trap runs only when that command has ended.
  # So only short commands run in the foreground.
  tail -n +1 -f -s 0.2 --pid "$background_pid" "$background_log" >&2 &
  local tail_pid=$!
  while kill -0 "$tail_pid" 2>/dev/null; do sleep 0.1; done
  wait "$background_pid" || code=$?
  background_pid=
  rm -f "$background_log"
  return "$code"
}

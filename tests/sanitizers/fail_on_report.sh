#!/usr/bin/env bash
# fail_on_report.sh DIR COMMAND...
#
# Runs a test, and fails if a sanitizer has reported anything in any of its processes. The reports stay in DIR.
# The test's own result is not enough: a cluster goes on after one of its nodes has aborted.
set -euo pipefail
dir=$1
shift
mkdir -p "$dir"
rm -f "$dir"/report.*

# A failed check in a node aborts, and is reported too. A small quarantine lets tests check the node's memory.
options="log_path='$dir/report':handle_abort=1"
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:$options:quarantine_size_mb=16
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-}:$options:print_summary=1
export TSAN_OPTIONS=${TSAN_OPTIONS:-}:$options

code=0
"$@" || code=$?
shopt -s nullglob
for report in "$dir"/report.*; do
  printf '\nA sanitizer has written %s:\n' "$report"
  cat "$report"
  code=1
done
exit "$code"

# shellcheck shell=bash
# The linters that Debian lacks, and a run of all linters.
# Needs common.sh, packages.sh and npm.sh; run_linters also needs caf.sh and configure.sh.

readonly ruff_package=ruff=0.16.9

fetch_ruff() {
  local dir=$cairn_cache/ruff log=$cairn_cache/ruff.log
  [ "$(cat "$dir/fetched" 2>/dev/null)" != "$ruff_package" ] || return 0
  rm -rf "$dir"
  if ! command -v micromamba >/dev/null; then
    lacking "ruff comes from conda-forge, and micromamba is not installed" "ruff and its self-test are skipped"
    return
  fi
  mkdir -p "$cairn_cache"
  # The package depends on Python, but the program does not.
  if micromamba create -y -p "$dir" --override-channels -c conda-forge --no-deps "$ruff_package" \
    >"$log" 2>&1 </dev/null; then
    echo "$ruff_package" >"$dir/fetched"
    note "ruff is in $dir"
  else
    rm -rf "$dir"
    lacking "could not fetch ruff (see $log)" "ruff and its self-test are skipped"
  fi
}

fetch_linters() {
  fetch_ruff
  fetch_npm_packages scripts/linters
  fetch_npm_packages net/ui # tsc needs the types of what the browser console imports
}

run_linters() { # ARGUMENT... of scripts/lint
  local dir=$repo_root/build/lint headers lock skip=()
  [ -e "$cairn_cache/ruff/fetched" ] || skip+=(--skip ruff)
  [ -e "$repo_root/scripts/linters/node_modules/fetched" ] || skip+=(--skip eslint --skip tsc)
  # clang-tidy needs the compiler options of each file, and Protobuf's headers. Nothing is compiled.
  find_caf release
  lock_folder "$dir" build
  configure_preset lint
  run_logged "$dir/build.log" ninja -C "$dir" build.ninja
  mapfile -t headers < <(ninja -C "$dir" -t targets all | sed -n 's/^\(generated\/.*\.pb\.h\): .*/\1/p')
  run_logged "$dir/build.log" ninja -C "$dir" build.ninja "${headers[@]}"
  exec {lock}<&-
  # Huge pages and larger caches in malloc save clang-tidy nearly a tenth of its time.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864:glibc.malloc.tcache_count=1000 \
    python3 -B "$repo_root/scripts/linters/lint.py" "${skip[@]}" "$@"
}

# shellcheck shell=bash
# The programs of earlier releases, for the tests of upgrades. Each is built once per user, from the git history and
# with its own scripts. Needs common.sh and caf.sh.

build_release() { # COMMIT -> $cairn_cache/releases/COMMIT/{cairnd,cairn}
  local commit=$1 dir=$cairn_cache/releases/$1 start=$SECONDS
  [ ! -d "$dir" ] || return 0
  if ! git -C "$repo_root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    lacking "release $commit is built from git, which needs a full clone" "the upgrade from it is skipped"
    return
  fi
  note "building release $commit once"
  rm -rf "$dir.work"
  mkdir -p "$dir.work"
  git -C "$repo_root" archive "$commit" | tar -x -C "$dir.work"
  # The tests need a release's behaviour, not its speed. So optimise less, and share one build of CAF, whose version
  # is the same in all. Warnings depend on the optimiser, and would be errors.
  sed -i -e 's/"-O2 -g1"/"-Og -w"/' -e 's/:-Os>/:-Og>/' "$dir.work"/cmake/*.cmake
  (
    PATH=/usr/bin:$PATH # these releases were written for Debian's compiler and CMake
    find_caf release
    CAF_ROOT=$caf_root run_logged "$dir.work/log" "$dir.work/scripts/build" release cairnd cairn
  )
  # Rename last, so that an interrupted build is never used.
  mv -T "$dir.work/build/release/bin" "$dir"
  rm -rf "$dir.work"
  note "release $commit is in $dir ($(elapsed "$start"))"
}

# tests/cluster/CMakeLists.txt has a test for each. The first release has no rolling upgrade: golden data covers it.
build_releases() {
  build_release f41553e  # 0.2.0
  build_release 32100909 # 0.6.0
  build_release 3704b348 # 0.10.0
  build_release 6f96f337 # 0.14.0
  build_release 67b63afc # 0.18.0
  mkdir -p "$repo_root/build"
  ln -sfnT "$cairn_cache/releases" "$repo_root/build/releases"
}

# shellcheck shell=bash
# CAF, from Debian's source package, built once per user and per set of build options.
#
# find_caf VARIANT sets caf_root. If the environment sets CAF_ROOT, that installation
# is used instead. Variants: `release`, and for ThreadSanitizer `tsan`, because it cannot see the locks of an
# uninstrumented CAF. AddressSanitizer needs no variant: libstdc++ marks no container bounds for it.

# shellcheck source=scripts/lib/downloads.sh
. "$repo_root/scripts/lib/downloads.sh"
# shellcheck source=scripts/lib/memory.sh
. "$repo_root/scripts/lib/memory.sh"

readonly caf_version=0.18.7
readonly caf_package="actor-framework=0.18.7-1~exp1"
readonly caf_suite=experimental
readonly caf_tarball=actor-framework_0.18.7.orig.tar.gz
readonly caf_url=https://github.com/actor-framework/actor-framework/archive/0.18.7.tar.gz
readonly caf_sha256=d5c3abe8fd67a729aab1baeece10367637d903ba335f4c79378bcadfbcd34552
readonly caf_units=$repo_root/scripts/lib/caf_units.cmake

caf_cmake_options() { # VARIANT: one option a line
  # cmake/compiler.cmake explains the macro.
  local flags="-g1 -fno-omit-frame-pointer -D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1" standard=23
  case $1 in
    release) printf '%s\n' "-DCMAKE_CXX_FLAGS_RELEASE=-O2 -DNDEBUG" -DCAIRN_COLD_OPTIONS=-Og ;;
    tsan)
      flags+=" -fsanitize=thread '--gcc-install-dir=$(dirname "$(g++ -print-libgcc-file-name)")'"
      echo "-DCMAKE_CXX_FLAGS_RELEASE=-O0 -DNDEBUG"  # builds faster, and only tests use it
      echo -DCMAKE_CXX_COMPILER=clang++-22
      standard=20 # see cmake/caf_with_clang.hpp
      ;;
    *) die "unknown CAF variant '$1'" ;;
  esac
  printf '%s\n' \
    -DCMAKE_BUILD_TYPE=Release \
    "-DCMAKE_CXX_FLAGS=$flags" \
    "-DCMAKE_CXX_STANDARD=$standard" \
    -DCMAKE_CXX_STANDARD_REQUIRED=ON \
    -DCMAKE_CXX_EXTENSIONS=OFF \
    -DCMAKE_CXX_SCAN_FOR_MODULES=OFF \
    -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
    -DCMAKE_INSTALL_LIBDIR=lib \
    -DBUILD_SHARED_LIBS=OFF \
    -DCAF_ENABLE_TESTING=OFF \
    -DCAF_ENABLE_EXAMPLES=OFF \
    -DCAF_ENABLE_TOOLS=OFF \
    -DCAF_ENABLE_OPENSSL_MODULE=OFF \
    -DCAF_LOG_LEVEL=QUIET
}

# The directory of a variant. Its name contains a hash of the source, the options and the compiler.
caf_variant_dir() { # VARIANT
  local hash
  hash=$({
    echo "$caf_sha256"
    cat "$caf_units"
    caf_cmake_options "$1"
    "${CXX:-g++}" -dumpfullversion -dumpmachine
  } | sha256sum | cut -c1-10)
  printf '%s/caf-%s-%s-%s' "$cairn_cache" "$caf_version" "$1" "$hash"
}

# The archives that this machine installs Debian from, as `URI [KEYRING]` lines. apt prints the URIs for
# both formats of its configuration, without package lists. It does not print the keyring, so search for that.
debian_archives() {
  local codename uri file keyring
  codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  apt-get update --print-uris 2>/dev/null |
    sed -En "s#^'(.*)/dists/($codename|stable)/InRelease' .*#\1#p" | awk '!seen[$0]++' |
    while read -r uri; do
      keyring=
      for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
        [ -z "$keyring" ] && grep -qsF "$uri" "$file" || continue
        keyring=$(case $file in *.list) grep -F "$uri" "$file" ;; *) cat "$file" ;; esac |
          sed -n 's|.*[Ss]igned-[Bb]y *[:=] *"\{0,1\}\(/[^] ,"]*\).*|\1|p' | head -n 1)
      done
      echo "$uri" "$keyring"
    done
}

fetch_caf_from() { # URI KEYRING WORK_DIR -> the tarball in WORK_DIR
  local uri=$1 keyring=$2 work=$3 dir=$3/apt
  rm -rf "$dir"
  mkdir -p "$dir"/{sources,lists/partial,cache/archives/partial}
  {
    printf 'Types: deb-src\nURIs: %s\nSuites: %s\nComponents: main\n' "$uri" "$caf_suite"
    case $keyring in /*) printf 'Signed-By: %s\n' "$keyring" ;; esac
  } >"$dir/sources/caf.sources"
  # An outdated mirror is fine: the version is fixed, and the SHA-256 is checked.
  local apt=(apt-get -qq
    -o Dir::Etc::SourceList=/dev/null
    -o Dir::Etc::SourceParts="$dir/sources"
    -o Dir::State::Lists="$dir/lists"
    -o Dir::Cache="$dir/cache"
    -o APT::Sandbox::User=
    -o Acquire::Retries=2 -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20
    -o Acquire::Check-Valid-Until=false -o Acquire::Check-Date=false)
  "${apt[@]}" update &&
    (cd "$work" && "${apt[@]}" source --download-only --tar-only "$caf_package")
}

fetch_caf() {
  download_from_debian "$caf_tarball" "$caf_sha256" fetch_caf_from ||
    download_from_site "$caf_tarball" "$caf_sha256" "$caf_url" "set CAF_ROOT to an installed CAF $caf_version"
}

build_caf() { # VARIANT DIR
  local variant=$1 dir=$2 work options jobs
  jobs=$(build_jobs)
  fetch_caf
  work=$(mktemp -d "$cairn_cache/build.XXXXXX")
  mapfile -t options < <(caf_cmake_options "$variant")
  if command -v ccache >/dev/null; then
    options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)
  fi
  # Same paths in debug information and in ccache's keys, wherever the cache is.
  export CCACHE_BASEDIR=$work CCACHE_NOHASHDIR=1
  mkdir "$work/src"
  tar -xf "$cairn_cache/downloads/$caf_tarball" -C "$work/src" --strip-components=1
  tee -a "$work"/src/libcaf_{core,io}/CMakeLists.txt <"$caf_units" >/dev/null
  run_logged "$work/log" cmake -G Ninja -S "$work/src" -B "$work/build" \
    "-DCMAKE_INSTALL_PREFIX=$work/install" "${options[@]}"
  run_logged "$work/log" "${until_exit[@]}" ninja -C "$work/build" -j "$jobs"
  run_logged "$work/log" cmake --install "$work/build"
  # Rename last, so that an interrupted build is never used.
  rm -rf "$dir"
  mv -T "$work/install" "$dir"
  rm -rf "$work"
  unset CCACHE_BASEDIR CCACHE_NOHASHDIR
}

find_caf() { # VARIANT -> caf_root
  local variant=$1 start=$SECONDS lock
  if [ -n "${CAF_ROOT:-}" ]; then
    [ -f "$CAF_ROOT/lib/cmake/CAF/CAFConfig.cmake" ] ||
      die "CAF_ROOT=$CAF_ROOT is not a CAF installation: lib/cmake/CAF/CAFConfig.cmake is missing"
    caf_root=$CAF_ROOT
    return
  fi
  caf_root=$(caf_variant_dir "$variant")
  [ -f "$caf_root/lib/cmake/CAF/CAFConfig.cmake" ] && return
  mkdir -p "$cairn_cache"
  exec {lock}>"$cairn_cache/caf.lock"
  flock -n "$lock" || {
    note "another run is building CAF; waiting for it"
    flock "$lock"
  }
  if [ ! -f "$caf_root/lib/cmake/CAF/CAFConfig.cmake" ]; then
    # Remove the files of interrupted runs. The lock keeps other runs out.
    rm -rf "$cairn_cache"/build.??????
    note "building CAF $caf_version ($variant) once"
    build_caf "$variant" "$caf_root"
    note "CAF is in $caf_root ($(elapsed "$start"))"
  fi
  exec {lock}>&-
}

# shellcheck shell=bash
# Test tools that Debian lacks. They come from conda-forge, if micromamba is installed. Needs common.sh.

fetch_from_conda() { # NAME FOLDER PROGRAM PACKAGE...
  local name=$1 dir=$cairn_cache/$2 program=$3 start=$SECONDS
  shift 3
  if [ -x "$dir/conda/bin/$program" ] && [ "$(cat "$dir/fetched" 2>/dev/null)" = "$*" ]; then
    note "$name is in $dir"
    return
  fi
  if ! command -v micromamba >/dev/null; then
    lacking "micromamba is not installed (see mamba.readthedocs.io)" "the tests with $name are skipped"
    return
  fi
  rm -rf "$dir"
  mkdir -p "$dir"
  if micromamba create -y -p "$dir/conda" --override-channels -c conda-forge "$@" >"$dir/log" 2>&1 </dev/null; then
    echo "$*" >"$dir/fetched"
    note "$name is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch $name (see $dir/log)" "the tests with $name are skipped"
  fi
}

fetch_minio() { fetch_from_conda MinIO minio minio minio-server=2025.01.20.14.49.07; }

fetch_seaweedfs() { fetch_from_conda SeaweedFS seaweedfs weed seaweedfs=4.18; }

fetch_librdkafka() { fetch_from_conda "librdkafka 2.14" librdkafka python python-confluent-kafka=2.14 librdkafka=2.14; }

fetch_aiokafka() { fetch_from_conda aiokafka aiokafka python aiokafka=0.10; }

fetch_aiohttp() { fetch_from_conda "the newest aiohttp" aiohttp python aiohttp=3.14 freezegun pytest; }

# shellcheck shell=bash
# For the test of backups in a bucket: MinIO. Debian has none, so this uses conda-forge's if micromamba is installed.
# Needs common.sh.

readonly minio_package=minio-server=2025.01.20.14.49.07

fetch_minio() {
  local dir=$cairn_cache/minio start=$SECONDS
  if [ -x "$dir/conda/bin/minio" ] && [ "$(cat "$dir/fetched" 2>/dev/null)" = "$minio_package" ]; then
    note "MinIO is in $dir"
    return
  fi
  if ! command -v micromamba >/dev/null; then
    lacking "micromamba is not installed (see mamba.readthedocs.io)" "the tests with MinIO are skipped"
    return
  fi
  rm -rf "$dir"
  mkdir -p "$dir"
  if micromamba create -y -p "$dir/conda" --override-channels -c conda-forge "$minio_package" \
    >"$dir/log" 2>&1 </dev/null; then
    echo "$minio_package" >"$dir/fetched"
    note "MinIO is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch MinIO (see $dir/log)" "the tests with MinIO are skipped"
  fi
}

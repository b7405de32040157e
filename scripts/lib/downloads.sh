# shellcheck shell=bash disable=SC2154
# Fetches files with a fixed checksum into $cairn_cache/downloads. The caller holds a lock.
# Needs common.sh and caf.sh (debian_archives).

has_sha256() { # FILE SHA256
  [ -f "$1" ] && echo "$2  $1" | sha256sum --check --status 2>/dev/null
}

is_downloaded() { # NAME SHA256
  has_sha256 "$cairn_cache/downloads/$1" "$2" && return
  [ ! -e "$cairn_cache/downloads/$1" ] || warn "$cairn_cache/downloads/$1 has the wrong SHA-256, and is not used"
  return 1
}

# download_with NAME SHA256 COMMAND...: `COMMAND... DIR` fetches DIR/NAME. If that fails, it prints why.
download_with() {
  local name=$1 sha256=$2 work=$cairn_cache/downloads/$1.work failed=1
  shift 2
  rm -rf "$work"
  mkdir -p "$work"
  if ! "$@" "$work" >"$work/log" 2>&1 </dev/null; then
    tail -n 10 "$work/log" >&2
  elif has_sha256 "$work/$name" "$sha256"; then
    mv -f "$work/$name" "$cairn_cache/downloads" && failed=0
  else
    warn "$name: SHA-256 is not $sha256"
  fi
  rm -rf "$work"
  return "$failed"
}

# download_from_debian NAME SHA256 COMMAND...: tries `COMMAND... URI KEYRING DIR` for each archive of this machine.
download_from_debian() {
  local uri keyring
  is_downloaded "$1" "$2" && return
  while read -r uri keyring; do
    download_with "$@" "$uri" "$keyring" && return
  done < <(debian_archives)
  warn "no Debian archive of this machine has delivered $1"
  return 1
}

# download_from_site NAME SHA256 URL OTHER_WAY: the second source, because Debian drops old versions. CAIRN_MIRROR, the
# URL of a folder, replaces it. Ends the script if it fails.
download_from_site() {
  local name=$1 sha256=$2 url=$3
  [ -z "${CAIRN_MIRROR:-}" ] || url=${CAIRN_MIRROR%/}/$name
  note "trying $url"
  download_with "$name" "$sha256" curl --fail --silent --show-error --location --retry 2 --connect-timeout 20 \
    --speed-time 60 "$url" --output "$name" --output-dir || ask_for_download "$name" "$sha256" "$3" "$4"
}

ask_for_download() { # NAME SHA256 SOURCE OTHER_WAY
  die "could not fetch $1. Get it from $3 (SHA-256 $2), save it as $cairn_cache/downloads/$1, and run this command" \
    "again. Or $4."
}

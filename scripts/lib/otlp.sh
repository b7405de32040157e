# shellcheck shell=bash
# OpenTelemetry's .proto files, for the test of traces. Needs common.sh and packages.sh.

fetch_otlp() {
  local dir=$cairn_cache/otlp work
  [ -d "$dir" ] && return
  mkdir -p "$cairn_cache"
  work=$(mktemp -d "$cairn_cache/otlp.XXXXXX")
  if (cd "$work" && npm pack --silent @opentelemetry/otlp-grpc-exporter-base@0.38.0 && tar xzf ./*.tgz) \
    >/dev/null </dev/null; then
    mv "$work/package/build/protos" "$dir"
    note "the definitions of OTLP are in $dir"
  else
    lacking "could not fetch the definitions of OTLP" "the test that needs them is skipped"
  fi
  rm -rf "$work"
}

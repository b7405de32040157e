# shellcheck shell=bash
# The reverse proxies of docs/operate/proxies.md, for their tests. Their packages would start services.
# Needs common.sh and debs.sh.

fetch_proxies() {
  local dir=$cairn_cache/proxies start=$SECONDS libraries
  libraries=usr/lib/$(uname -m)-linux-gnu
  # HAProxy comes last, so it marks a complete fetch. It needs the three libraries before it.
  if [ -x "$dir/haproxy" ]; then
    note "nginx, caddy and haproxy in $dir"
  elif fetch_programs bookworm "$dir" nginx:usr/sbin/nginx caddy:usr/bin/caddy \
    "liblua5.3-0:$libraries/liblua5.3.so.0" "libopentracing1:$libraries/libopentracing.so.1" \
    "libopentracing-c-wrapper0:$libraries/libopentracing-c-wrapper.so.0" haproxy:usr/sbin/haproxy; then
    note "nginx, caddy and haproxy are in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch nginx, caddy and haproxy" "the tests that need them are skipped"
  fi
}

# shellcheck shell=bash disable=SC2154
# The servers and clients that the tests use, beyond Debian's installed packages.
# Needs common.sh, packages.sh, npm.sh, caf.sh and debs.sh.

# shellcheck source=scripts/lib/conda.sh
. "$repo_root/scripts/lib/conda.sh"
# shellcheck source=scripts/lib/otlp.sh
. "$repo_root/scripts/lib/otlp.sh"
# shellcheck source=scripts/lib/proxies.sh
. "$repo_root/scripts/lib/proxies.sh"

fetch_test_tools() {
  local folder
  # scripts/linters has the compiler for the TypeScript client.
  for folder in tests/durable tests/kafka tests/webhooks net/ui scripts/linters; do
    fetch_npm_packages "$folder"
  done
  fetch_otlp
  ensure_package_index
  fetch_prometheus
  fetch_proxies
  fetch_syslog_ng
  fetch_rsyslog
  fetch_minio
}

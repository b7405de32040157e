# shellcheck shell=bash
# The npm packages that bundle and test the browser console. Needs common.sh and packages.sh.

fetch_ui_packages() {
  local dir=$repo_root/net/ui
  cmp -s "$dir/package-lock.json" "$dir/node_modules/fetched" && return
  command -v npm >/dev/null || install_packages npm
  if (cd "$dir" && npm ci --no-audit --no-fund) >/dev/null </dev/null; then
    cp "$dir/package-lock.json" "$dir/node_modules/fetched"
    note "the packages of the browser console are in $dir/node_modules"
  else
    rm -rf "$dir/node_modules"
    warn "could not fetch the packages of the browser console; its tests are skipped"
  fi
}

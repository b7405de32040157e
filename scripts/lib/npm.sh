# shellcheck shell=bash
# npm packages of the tests. Needs common.sh and packages.sh.

fetch_npm_packages() { # FOLDER of the repository, with a package-lock.json
  local dir=$repo_root/$1
  cmp -s "$dir/package-lock.json" "$dir/node_modules/fetched" && return
  if (cd "$dir" && npm ci --no-audit --no-fund) >/dev/null </dev/null; then
    cp "$dir/package-lock.json" "$dir/node_modules/fetched"
    note "the packages of $1 are in $dir/node_modules"
  else
    rm -rf "$dir/node_modules"
    lacking "could not fetch the packages of $1" "the checks that need them are skipped"
  fi
}

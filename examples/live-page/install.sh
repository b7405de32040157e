#!/bin/sh
# Installs the compiler and Cairn's library, unless they are there. npm runs this before each build.
set -eu
if ! cmp -s package.json node_modules/.installed; then
  npm install --include=dev >&2
  cp package.json node_modules/.installed
fi
[ ! -d node_modules/cairn-client ] || exit 0

checkout=${CAIRN_SOURCE:-../..}
if [ ! -d "$checkout/clients/typescript" ]; then
  echo "cannot find Cairn's library in $checkout: set CAIRN_SOURCE to the absolute path of Cairn's checkout" >&2
  exit 1
fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cp -R "$checkout/clients/typescript" "$scratch/library" # because packing writes into the source
(cd "$scratch/library" && npm pack --loglevel=warn --pack-destination ..) >&2
npm install --include=dev --no-save --ignore-scripts "$scratch"/*.tgz >&2

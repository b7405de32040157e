# shellcheck shell=bash
# For the Helm chart test: helm, and the Kubernetes schemas from npm. Debian has no helm, so this uses the one in
# PATH, or conda-forge's if micromamba is installed. Needs common.sh and packages.sh.

readonly helm_package=kubernetes-helm=4.2.0
readonly helm_schemas=(
  yaml@2.9.1
  kubernetes-models@5.1.0 @kubernetes-models/cert-manager@6.0.0 @kubernetes-models/prometheus-operator@6.0.0
)

link_helm() { # DIR
  local program
  if ! program=$(command -v helm); then
    micromamba create -y -p "$1/conda" --override-channels -c conda-forge "$helm_package" || return
    program=$1/conda/bin/helm
  fi
  ln -s "$program" "$1/helm" && "$1/helm" version
}

fetch_helm() {
  local dir=$cairn_cache/helm start=$SECONDS wanted="$helm_package ${helm_schemas[*]}"
  if [ -x "$dir/helm" ] && [ "$(cat "$dir/fetched" 2>/dev/null)" = "$wanted" ]; then
    note "helm is in $dir"
    return
  fi
  rm -rf "$dir"
  if ! command -v helm >/dev/null && ! command -v micromamba >/dev/null; then
    lacking "neither helm nor micromamba is installed" "the test of the Helm chart is skipped"
    return
  fi
  mkdir -p "$dir"
  if {
    npm install --prefix "$dir" --ignore-scripts --legacy-peer-deps --no-audit --no-fund "${helm_schemas[@]}" &&
      link_helm "$dir"
  } >"$dir/log" 2>&1 </dev/null; then
    echo "$wanted" >"$dir/fetched"
    note "helm is in $dir ($(elapsed "$start"))"
  else
    lacking "could not fetch helm (see $dir/log)" "the test of the chart is skipped"
  fi
}

#!/usr/bin/env bash
# Stands in for ssh, scp, apt-get, systemctl, journalctl and runuser, by the name that it is called with.
# A machine is a folder in $MACHINES. ssh mounts its parts at the package's paths, in a mount namespace of its own.
set -euo pipefail

running() { [ -e "${MACHINE:?}/pid" ] && kill -0 "$(cat "$MACHINE/pid")" 2>/dev/null; }

stop() {
  if running; then kill "$(cat "$MACHINE/pid")" || true; fi
  while running; do sleep 0.05; done
  rm -f "$MACHINE/pid"
}

start() {
  if running; then return; fi
  rm -f /var/lib/cairn/ports.json
  mapfile -t variables </etc/cairn/env
  env "${variables[@]}" cairnd --config /etc/cairn/cairn.toml </dev/null >>"$MACHINE/journal" 2>&1 &
  echo $! >"$MACHINE/pid"
  until [ -e /var/lib/cairn/ports.json ]; do
    running || { cat "$MACHINE/journal" && exit 1; }
    sleep 0.05
  done
}

create() {
  [ ! -d "$1" ] || return 0
  mkdir -p "$1"/{etc/cairn/certs,var/lib/cairn,var/backups/cairn}
  cp "${PACKAGE_SETTINGS:?}" "$1/etc/cairn/cairn.toml"
  touch "$1/etc/cairn/env"
}

case "${0##*/} $*" in
  "ssh "*)
    export MACHINE=${MACHINES:?}/$1
    create "$MACHINE"
    cd "$MACHINE"
    unset CAIRN_SERVER CAIRN_CA CAIRN_CERT CAIRN_KEY
    exec unshare --mount bash -ec "mount -n -t overlay overlay -o lowerdir=etc:/etc /etc
      for part in etc/cairn var/lib var/backups; do mount -n --bind \$part /\$part; done
      ${*:2}"
    ;;
  "scp -r "*) cp -r "$MACHINES/${2/://}" "$3" ;;
  "scp "*) create "$MACHINES/${2%:*}" && cp "$1" "$MACHINES/${2/://}" ;;
  "apt-get -q update") ;;
  "apt-get "*install*.deb)
    test -e "${*: -1}"
    if [ -n "${MACHINE:-}" ] && running; then stop && start; fi
    ;;
  "systemctl start cairn" | "systemctl enable --now cairn") start ;;
  "systemctl stop cairn" | "systemctl disable --now cairn") stop ;;
  "systemctl restart cairn") stop && start ;;
  "journalctl -u cairn -n "*) tail -n "$4" "$MACHINE/journal" ;;
  "runuser -u cairn -- "*) exec "${@:4}" ;;
  *) echo "no stand-in for: ${0##*/} $*" >&2 && exit 2 ;;
esac

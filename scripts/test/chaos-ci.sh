#!/usr/bin/env bash
# Runs the chaos tests on a fresh machine: installs and starts a Docker engine, makes the base images,
# runs `npm run chaos` with the arguments given, and stops the engine again. As root on Debian.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install docker

engine=
log="$(mktemp)"
stop() {
  if [ -n "$engine" ]; then
    kill "$engine" 2>/dev/null || true
    wait "$engine" 2>/dev/null || true
  fi
  rm -f "$log"
}
trap stop EXIT
# Reuse a Docker engine that is already running.
if ! docker info >/dev/null 2>&1; then
  dockerd >"$log" 2>&1 </dev/null &
  engine=$!
  until docker info >/dev/null 2>&1; do
    kill -0 "$engine" 2>/dev/null || { tail -n 20 "$log" >&2; exit 1; }
    sleep 0.3
  done
fi
scripts/test/base-image.sh
npm run --silent chaos -- --place containers "$@"

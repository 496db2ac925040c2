#!/usr/bin/env bash
# Real members under real faults where nothing is there yet: installs and starts a Docker engine, makes the base images,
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
# One that runs already is left alone.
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

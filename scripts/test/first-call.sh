#!/usr/bin/env bash
# Installs Rollcall outside the checkout, and makes the first call of the README with it. Written for macOS's bash 3.2 too.
# Usage: scripts/test/first-call.sh [PACKAGE | GIT_URL | EXECUTABLE]    (default: the package of this built checkout)
set -euo pipefail
root="$(cd "$(dirname "$0")/../.." && pwd)"
work="$(mktemp -d)"
started=()
stop() {
  local pid
  for pid in ${started[@]+"${started[@]}"}; do if kill "$pid"; then wait "$pid" || true; fi; done
  rm -rf "$work"
}
trap stop EXIT

source="${1:-$work/$(cd "$root" && npm pack --silent --ignore-scripts --pack-destination "$work")}"
if [ -f "$source" ] && [ -x "$source" ]; then
  mkdir "$work/bin"
  cp "$source" "$work/bin/rollcall"
else
  npm install --global --no-audit --no-fund --allow-git=root --prefix "$work" "$source"
fi
cd "$work"
# The logins and settings of this machine must not choose another cluster.
rollcall=(env -i "PATH=$PATH" "HOME=$work" "$work/bin/rollcall")

# TEXT ARGUMENT...: leaves the command running, once it has printed the text. The last one to start is stopped first.
start() {
  local log="$work/$2.log"
  "${rollcall[@]}" "${@:2}" >"$log" 2>&1 &
  started=("$!" ${started[@]+"${started[@]}"})
  for _ in $(seq 600); do
    ! grep -qs "$1" "$log" || return 0
    kill -0 "$!" 2>/dev/null || break
    sleep 0.1
  done
  cat "$log" >&2
  exit 1
}

start '127.0.0.1:7400' dev
start 'registered hello/' run hello --endpoint main=http://127.0.0.1:8080 \
  -- node -e "http.createServer((_, response) => response.end('hi\n')).listen(8080, '127.0.0.1')"
response="$(curl --fail --silent --show-error --noproxy '*' "http://$("${rollcall[@]}" resolve hello --limit 1)/")"
echo "rollcall $("${rollcall[@]}" --version): $response"
[ "$response" = hi ]

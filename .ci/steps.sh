# shellcheck shell=bash
# Shared by .ci/run and .ci/full: runs named steps, and prints their times at the end.

# Makes a skipped test fail the run.
export CI=true

summary=()
trap 'printf "%s\n" "" "${summary[@]}" "$(duration "$SECONDS")  total"' EXIT

duration() { printf '%3d:%02d' $(($1 / 60)) $(($1 % 60)); }

# NAME COMMAND...: a failure ends the script.
step() {
  local start="$SECONDS" status=0 name="$1"
  printf '\n=== %s\n' "$name"
  "${@:2}" || status=$?
  ((status == 0)) || name+=": FAILED (exit code $status)"
  summary+=("$(duration $((SECONDS - start)))  $name")
  ((status == 0)) || exit "$status"
}

vitest() { node_modules/.bin/vitest run "$@"; }
simulate() { npm run --silent simulate -- "$@"; }

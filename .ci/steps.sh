# shellcheck shell=bash
# Shared by .ci/run and .ci/full: runs named steps, and ends with their times and the slowest test files.

# Makes a skipped test fail the run.
export CI=true

ROLLCALL_TIMES="$(mktemp)"
export ROLLCALL_TIMES

summary=()
trap report EXIT

report() {
  local seconds file
  [ ! -s "$ROLLCALL_TIMES" ] || printf '\nThe slowest files:\n'
  sort -rn "$ROLLCALL_TIMES" | sed -n 1,15p | while read -r seconds file; do echo "$(duration "$seconds")  $file"; done
  rm -f "$ROLLCALL_TIMES"
  printf '%s\n' '' "${summary[@]}" "$(duration "$SECONDS")  total"
}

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

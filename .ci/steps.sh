# shellcheck shell=bash
# Shared by the scripts of this folder: runs named steps, and ends with their times and the slowest test files.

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
  ((${#summary[@]} == 0)) || printf '%s\n' '' "${summary[@]}" "$(duration "$SECONDS")  total"
}

# [PART... | --list]: narrows `parts` to the named ones, or prints them as JSON for the jobs of a workflow.
choose_parts() {
  local part list
  printf -v list '"%s",' "${parts[@]}"
  [ "$*" != --list ] || { echo "[${list%,}]"; exit; }
  for part; do
    [[ "$list" = *"\"$part\""* ]] || { echo "Usage: $0 [PART... | --list], of: ${parts[*]}" >&2; exit 2; }
  done
  (($# == 0)) || parts=("$@")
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

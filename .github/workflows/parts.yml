# Runs each part of a script as a job of its own. The script lists them, so that a new part cannot be left out.
name: Parts

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true
      minutes:
        type: number
        required: true

permissions:
  contents: read

env:
  SCRIPT: ${{ inputs.script }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: list
        run: |
          parts="$("$SCRIPT" --list)"
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The tests of upgrades build the released commits.
          fetch-depth: 0
      - run: .ci/container "$SCRIPT" "$PART"
        env:
          PART: ${{ matrix.part }}

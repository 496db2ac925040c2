#!/usr/bin/env bash
# Publishes the files in release/ on GitHub, and their images as REGISTRY/OWNER/NAME:VERSION. Needs docker and gh.
# GH_TOKEN must allow both. After a failure, run it again: the release comes last, and is never replaced.
set -euo pipefail
(($# == 3)) || { echo "Usage: GH_TOKEN=... $0 TAG OWNER/NAME REGISTRY" >&2; exit 2; }
tag="$1" repository="$2" registry="$3"
version="${tag#v}"
image="$registry/${repository,,}:$version"
fail() { echo "error: $1" >&2; exit 1; }

[ -n "$registry" ] || fail 'the registry is empty: set the variable IMAGE_REGISTRY (docs/architecture/releases.md)'
[ -n "${GH_TOKEN:-}" ] || fail 'set GH_TOKEN'
cd "$(dirname "$0")/../../release"
[ -f "rollcall-$version.tgz" ] || fail "release/ has no files of $version: run .ci/release"
sha256sum --check --quiet SHA256SUMS
tags="$(gh api --paginate "repos/$repository/releases" --jq '.[].tag_name')"
! grep -qxF "$tag" <<<"$tags" || fail "$tag has a release already: raise the version, or delete it if it is a draft"

DOCKER_CONFIG="$(mktemp -d)"
export DOCKER_CONFIG
trap 'rm -rf "$DOCKER_CONFIG"' EXIT
docker login --username "${repository%/*}" --password-stdin "$registry" <<<"$GH_TOKEN"
for architecture in x64 arm64; do
  docker load --input "rollcall-$version-image-$architecture.tar.gz"
  docker tag "rollcall:$version" "$image-$architecture"
  docker push "$image-$architecture"
done
docker manifest create "$image" "$image"-{x64,arm64}
docker manifest push "$image"

options=(--repo "$repository" --verify-tag --title "Rollcall $version" --notes-file notes.md)
[[ "$version" != *-* ]] || options+=(--prerelease)
gh release create "$tag" "${options[@]}" -- *

#!/usr/bin/env bash
# Makes the two base images that the Dockerfile needs, where none can be pulled: Debian by debootstrap from the mirror
# that this machine uses, with this machine's Node.js. As root; needs debootstrap, docker and npm, and takes a minute.
#
#   rollcall-base:local        Debian, Node.js, and the tools by which tests cut networks
#   rollcall-build-base:local  the same with npm and every package of package-lock.json, so that building needs no network
#
#   docker build --build-arg BASE=rollcall-base:local --build-arg BUILD_BASE=rollcall-build-base:local -t rollcall .
set -euo pipefail
cd "$(dirname "$0")/../.."

for tool in debootstrap docker npm node; do
  command -v "$tool" >/dev/null || { echo "error: $tool is missing; install it" >&2; exit 1; }
done
[ "$(id -u)" = 0 ] || { echo "error: debootstrap needs root" >&2; exit 1; }

# shellcheck source=/dev/null
suite="$(. /etc/os-release && echo "${VERSION_CODENAME:-bookworm}")"
# shellcheck disable=SC2016 # apt expands this itself.
mirror="$(apt-get indextargets --format '$(REPO_URI)' 2>/dev/null | grep -v security | head -n 1)"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

# What each image is made from, so that a second call makes only what has changed.
stamp() { cat scripts/test/base-image.sh "$@" <(node --version) | sha256sum | cut -c 1-16; }
has() { [ "$(docker image inspect --format '{{index .Config.Labels "rollcall.stamp"}}' "$1" 2>/dev/null)" = "$2" ]; }
base_stamp="$(stamp)"
build_stamp="$(stamp package-lock.json)"

if has rollcall-base:local "$base_stamp"; then
  echo 'rollcall-base:local is there'
else
  echo "rollcall-base:local: Debian $suite"
  debootstrap --variant=minbase --include=iproute2,iptables,libatomic1,libstdc++6 "$suite" "$work/base" ${mirror:+"$mirror"} \
    >"$work/log" || { tail -n 20 "$work/log" >&2; exit 1; }
  rm -rf "$work/base/var/cache/apt" "$work/base/var/lib/apt/lists" "$work/base/usr/share/"{doc,locale,man}
  install -D "$(readlink -f "$(command -v node)")" "$work/base/usr/local/bin/node"
  tar -C "$work/base" -c . | docker import --change "LABEL rollcall.stamp=$base_stamp" - rollcall-base:local >/dev/null
fi

if has rollcall-build-base:local "$build_stamp"; then
  echo 'rollcall-build-base:local is there'
  exit 0
fi
echo 'rollcall-build-base:local: npm and the packages'
# Where the command itself lies: another Node.js that comes first in PATH has another global directory.
npm_home="$(dirname "$(dirname "$(readlink -f "$(command -v npm)")")")"
mkdir -p "$work/build/usr/local/lib/node_modules" "$work/build/usr/local/bin" "$work/fill"
cp -r "$npm_home" "$work/build/usr/local/lib/node_modules/npm"
ln -s ../lib/node_modules/npm/bin/npm-cli.js "$work/build/usr/local/bin/npm"
cp package.json package-lock.json .npmrc "$work/fill/"
(cd "$work/fill" && npm ci --silent --ignore-scripts --no-audit --no-fund --cache "$work/build/var/cache/npm")
cat >"$work/build/Dockerfile" <<DOCKERFILE
FROM rollcall-base:local
COPY usr /usr
COPY var /var
ENV npm_config_cache=/var/cache/npm npm_config_offline=true npm_config_update_notifier=false
LABEL rollcall.stamp=$build_stamp
DOCKERFILE
DOCKER_BUILDKIT=0 docker build --quiet --tag rollcall-build-base:local "$work/build" >/dev/null

#!/usr/bin/env bash
# Tests discovery, metrics and the files in docs/operations/deployment with real programs. Needs Debian, root and micromamba.
# Set TOOLS_DIR to keep the programs between runs. Arguments go to vitest.
set -euo pipefail
cd "$(dirname "$0")/../../.."

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tools=${TOOLS_DIR:-$scratch/tools}

if ! unshare --net --mount true; then
  echo 'The operations tests cannot create network and mount namespaces. Run them as root.' >&2
  exit 1
fi

export PATH="$PATH:/usr/sbin:$tools/bin:$tools/debian/usr/bin"
[ -x "$tools/bin/kubectl" ] ||
  micromamba create --quiet --yes --prefix "$tools" --channel conda-forge docker-compose etcd kubernetes-{client,server}=1.34
[ -x "$tools/bin/pm2" ] || npm install --global --prefix "$tools" --ignore-scripts pm2@7.0.4
if ! hash dnsmasq ip promtool 2> /dev/null; then
  flock /var/lib/apt/lists apt-get update -qq
  apt-get install -qq --yes --no-install-recommends dnsmasq-base iproute2
  # Unpacked rather than installed, so that no system service starts. Debian 12 has no separate promtool package.
  (cd "$scratch" && { apt-get download -qq promtool 2> /dev/null || apt-get download -qq prometheus; })
  dpkg-deb --extract "$scratch"/prom*.deb "$tools/debian"
fi

# The tests get a network with only loopback, and a resolver configuration of their own.
printf 'nameserver 127.0.0.1\nsearch other.internal internal\n' > "$scratch/resolv.conf"
unshare --net --mount bash -ec 'ip link set lo up; mount --bind "$0" /etc/resolv.conf; exec "$@"' "$scratch/resolv.conf" \
  node_modules/.bin/vitest run --config test/vitest.config.ts --project release/operations "$@"

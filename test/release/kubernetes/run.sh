#!/usr/bin/env bash
# Installs a control plane, and runs the manual's manifest on it. See docs/contributing.md.
# Set TOOLS_DIR to keep the programs between runs. Arguments go to main.mjs.
set -euo pipefail
# The pods do not run as root, and must be able to read their files.
umask 022

if ! unshare --net --mount true; then
  echo 'The Kubernetes test cannot create network and mount namespaces. Run it as root.' >&2
  exit 1
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# A folder of its own, because the operations test keeps other programs in TOOLS_DIR.
tools=$(realpath --canonicalize-missing "${TOOLS_DIR:-$scratch}/kubernetes")

[ -x "$tools/bin/coredns" ] ||
  micromamba create --quiet --yes --prefix "$tools" --override-channels --channel conda-forge \
    coredns etcd kubernetes-{client,server}=1.34

PATH="$tools/bin:$PATH:/usr/sbin" setpriv --pdeathsig TERM node "$(dirname "$0")/main.mjs" "$@"

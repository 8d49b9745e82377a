#!/bin/bash
# Installs SeaweedFS as DIRECTORY/bin/weed. Needs micromamba.
#
# usage: install.sh DIRECTORY
set -euo pipefail
directory=${1:?usage: install.sh DIRECTORY}
exec 9>"$directory.lock"
flock 9
[ ! -e "$directory/bin/weed" ] || exit 0
command -v micromamba >/dev/null || {
    echo 'install.sh: cannot install SeaweedFS: micromamba is missing' >&2
    exit 1
}
micromamba create --quiet --yes --prefix "$directory" --channel conda-forge seaweedfs=4.18

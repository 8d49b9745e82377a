#!/bin/bash
# Installs the Debian packages that this machine needs to build the images and to run test hosts. Needs root.
#
# usage: install.sh [PACKAGE...]    also installs each PACKAGE
set -euo pipefail

missing=()
for package in mmdebstrap debian-archive-keyring systemd-container iproute2 openssh-client apt-utils util-linux mount \
    gnupg binutils procps "$@"; do
    [[ $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) == *' ok installed' ]] || missing+=("$package")
done
if ((${#missing[@]} > 0)); then
    echo "installing ${missing[*]}" >&2
    export DEBIAN_FRONTEND=noninteractive
    apt-get update --quiet=2 </dev/null
    apt-get install --quiet=2 --assume-yes --no-install-recommends -o DPkg::Lock::Timeout=300 "${missing[@]}" </dev/null >/dev/null
fi

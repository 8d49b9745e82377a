#!/bin/bash
# Installs the programs that read reports in the tests. Needs root, and either npm or micromamba.
#
# usage: install.sh DIRECTORY
set -euo pipefail

"$(dirname "$0")/../../hosts/images/install.sh" chromium cmark-gfm fonts-dejavu-core pngquant
mkdir -p "$1"
cd "$1"
if [ ! -x promtool ]; then
    # Installing the package would start a server.
    apt-get download --quiet=2 -o APT::Sandbox::User=root prometheus
    dpkg-deb --extract prometheus_*.deb prometheus
    mv prometheus/usr/bin/promtool .
    rm -r prometheus prometheus_*.deb
fi
if [ ! -x node ]; then
    command -v npm >/dev/null || micromamba create --quiet --yes --prefix "$PWD/nodejs" --channel conda-forge nodejs
    PATH=$PATH:$PWD/nodejs/bin
    npm install --silent --prefix . --no-audit --no-fund --no-update-notifier --ignore-scripts playwright-core@1.64.1 axe-core@4.14.1
    ln -sf "$(command -v node)" node
fi

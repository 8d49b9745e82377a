#!/bin/bash
# Installs the tools that the tests in this folder need into target/machine-tools. Needs root and Debian 12. The
# cloud-init package is only unpacked, because installing it would add its services to this machine.
#
# usage: tools.sh [--aws]    --aws adds Terraform's AWS provider (300 MB) from conda-forge
set -euo pipefail
cd "$(dirname "$0")/../../.."
mkdir -p target/machine-tools
cd target/machine-tools

from_conda_forge() {
    command -v micromamba >/dev/null || {
        echo "tools.sh: cannot install $1: micromamba is missing" >&2
        exit 1
    }
    micromamba create --quiet --yes --prefix "$PWD/$1" --channel conda-forge "$1"
}

from_pypi() {
    uv/bin/uv pip install --quiet --python /usr/bin/python3 --target "$@"
}

if [ ! -e installed ]; then
    if [ ! -x /usr/bin/python3 ] || ! python3 -m pip --version >/dev/null 2>&1; then
        ../../tests/hosts/images/install.sh python3-pip
    fi
    # uv installs the 130 dependencies of Heat many times faster than pip.
    python3 -m pip install --quiet --root-user-action ignore --upgrade --no-compile --target uv uv
    from_pypi python 'openstack-heat==27.*' 'pykickstart==3.*'
    apt-get download -qq -o APT::Sandbox::User=root cloud-init
    dpkg --extract cloud-init_*.deb cloud-init
    rm cloud-init_*.deb
    from_pypi cloud-init/usr/lib/python3/dist-packages configobj jinja2 jsonpatch jsonschema==4.10.3 oauthlib pyserial pyyaml requests
    touch installed
fi

command -v terraform tofu opentofu/bin/tofu >/dev/null || from_conda_forge opentofu
if [ "${1:-}" = --aws ] && [ ! -d terraform-provider-aws/plugins ]; then from_conda_forge terraform-provider-aws; fi

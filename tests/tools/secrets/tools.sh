#!/bin/bash
# Installs age, sops, Vault and ansible-vault in DIRECTORY/bin. Needs micromamba, and Python 3.11 with venv.
#
# usage: tools.sh DIRECTORY
set -euo pipefail
directory=${1:?usage: tools.sh DIRECTORY}
[ ! -e "$directory/bin/ansible-vault" ] || exit 0
command -v micromamba >/dev/null || {
    echo 'tools.sh: cannot install age, sops and Vault: micromamba is missing' >&2
    exit 1
}
micromamba create --quiet --yes --prefix "$directory" --channel conda-forge age go-sops vault
python3 -m venv "$directory/ansible"
"$directory/ansible/bin/pip" --quiet --disable-pip-version-check install --no-compile ansible-core==2.19.15
ln -s ../ansible/bin/ansible-vault "$directory/bin/ansible-vault"

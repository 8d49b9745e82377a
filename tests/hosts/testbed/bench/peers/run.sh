#!/bin/bash
# Applies the reference workload with a peer. The directory VENV gets the peers from PyPI.
#
# usage: run.sh install VENV
#        run.sh ansible|pyinfra VENV ADDRESSES REV
set -euo pipefail
cd "$(dirname "$0")"
readonly VENV=$2
export PYTHONDONTWRITEBYTECODE=1
case $1 in
    install)
        python3 -m venv "$VENV"
        "$VENV/bin/pip" install --quiet 'ansible-core==2.19.*' mitogen 'pyinfra==3.*'
        ;;
    ansible)
        ANSIBLE_STRATEGY_PLUGINS=$(echo "$VENV"/lib/*/site-packages/ansible_mitogen/plugins/strategy) \
            ANSIBLE_STRATEGY=mitogen_linear ANSIBLE_PIPELINING=true exec "$VENV/bin/ansible-playbook" site.yml \
            --inventory "$3," --forks 50 --user root --private-key "$MESOS_IAC_TESTBED_KEY" --extra-vars "rev=$4" \
            --ssh-common-args "-o UserKnownHostsFile=$MESOS_IAC_TESTBED_KNOWN_HOSTS"
        ;;
    pyinfra)
        REV=$4 exec "$VENV/bin/pyinfra" -y --user root --key "$MESOS_IAC_TESTBED_KEY" \
            --data "ssh_known_hosts_file=$MESOS_IAC_TESTBED_KNOWN_HOSTS" "$3," deploy.py
        ;;
    *) exit 2 ;;
esac

#!/bin/bash
# Installs the requirements of the testbed, and then runs the tests that need test hosts.
#
# usage: suite.sh [NAME]     run only the tests whose names contain NAME
set -euo pipefail
cd "$(dirname "$0")/../.."

tests/testbed/testbed.sh install
tests/testbed/testbed.sh base
cargo agent
exec cargo test --test testbed -- --nocapture "$@"

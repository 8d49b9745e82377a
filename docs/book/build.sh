#!/bin/bash
# Builds the manual as a book with search, in target/book. Fails on a warning of mdBook, a broken link or anchor, and a
# page that SUMMARY.md omits. Needs Python 3, and installs mdBook if it is missing.
#
# usage: docs/book/build.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
readonly VERSION=0.5.2
readonly TOOLS=$PWD/target/checks/mdbook-$VERSION
PATH=$TOOLS/bin:$PATH

# Debian 12 does not package mdBook, so install it from conda-forge, or else compile it. An unoptimized build saves time.
[ "$(mdbook --version 2>/dev/null)" = "mdbook v$VERSION" ] ||
    { command -v micromamba >/dev/null && micromamba create -q -y -p "$TOOLS" -c conda-forge "mdbook=$VERSION"; } ||
    cargo install --quiet --debug --locked --root "$TOOLS" "mdbook@$VERSION"
hash -r

# mdBook exits with 0 after a warning. At this log level, it prints nothing else.
if ! messages=$(MDBOOK_LOG=warn mdbook build docs 2>&1) || [ -n "$messages" ]; then
    echo "$messages" >&2
    exit 1
fi
python3 docs/book/check_links.py target/book
echo "The book is in $PWD/target/book/index.html"

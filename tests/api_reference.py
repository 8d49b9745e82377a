#!/usr/bin/env python3
"""Checks the API reference of the crate `mesos-iac`: the length of its front page, and its links.

usage: api_reference.py DIRECTORY

DIRECTORY is the output of `cargo doc`, such as target/doc. rustdoc itself does not report a link to a hidden item, or
a broken link in the documentation of a re-exported item.
"""
import html
import os
import pathlib
import re
import sys
import urllib.parse

MAX_ENTRIES = 99
MODULES = ["kinds", "model", "prelude", "roles", "servers"]


def broken_links(page):
    text = page.read_text().partition("<main>")[2]
    # Implementations of foreign traits come with the documentation of other crates.
    text = re.split(r'id="(?:trait|synthetic|blanket)-implementations"|id="deref-methods', text)[0]
    prose = re.sub(r"<pre.*?</pre>", "", text, flags=re.S)
    yield from re.findall(r"\[<code>[^<]*</code>\]", prose)
    for link in set(re.findall(r'<a [^>]*?href="([^"#?][^"]*)"', text)):
        path, _, anchor = urllib.parse.unquote(html.unescape(link)).partition("#")
        if "://" in path or "/src/" in "/" + path:
            continue
        target = pathlib.Path(os.path.normpath(page.parent / path))
        is_missing = not target.is_file() or anchor and f'id="{anchor}"' not in target.read_text()
        if is_missing or "mesos_iac_core" in target.parts:
            yield link


if len(sys.argv) != 2:
    sys.exit(__doc__)
root = pathlib.Path(sys.argv[1]) / "mesos_iac"
front = (root / "index.html").read_text()
entries = len(re.findall(r"<dt[ >]", front))
# `cli::clap` is the documentation of another project.
pages = sorted(set(root.rglob("*.html")) - set(root.glob("cli/clap/**/*.html")))
problems = [f"{page.relative_to(root)}: broken link {link}" for page in pages for link in broken_links(page)]
problems += [f"index.html: missing module {name}" for name in MODULES if f'title="mod mesos_iac::{name}"' not in front]
if not len(MODULES) <= entries <= MAX_ENTRIES:
    problems.append(f"index.html: {entries} entries: expected {len(MODULES)} to {MAX_ENTRIES}")
print(*problems, f"API reference: {entries} entries on the front page, {len(pages)} pages, {len(problems)} problems", sep="\n")
sys.exit(1 if problems else 0)

"""Checks the HTML of a built book: links and anchors have a target, and no page loads anything from the network.

usage: check_links.py DIRECTORY
"""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.anchors = set()
        self.references = set()
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag, attributes):
        for name, value in attributes:
            if name == "id":
                self.anchors.add(value)
            elif name in ("href", "src") and tag != "base":
                self.references.add((tag, value))


def find_problem(book, pages, file, tag, reference):
    url = urlsplit(reference)
    if url.scheme or url.netloc:
        return None if tag == "a" else "loaded from the network:"
    target = (file.parent / unquote(url.path)).resolve() if url.path else file
    if not target.is_file() or not target.is_relative_to(book):
        return "broken link"
    if url.fragment and (target not in pages or unquote(url.fragment) not in pages[target].anchors):
        return "broken anchor"
    return None


def main():
    book = Path(sys.argv[1]).resolve()
    pages = {file: Page(file) for file in sorted(book.rglob("*.html"))}
    problems = [] if book / "index.html" in pages else ["index.html is missing"]
    for file, page in pages.items():
        for tag, reference in sorted(page.references):
            if problem := find_problem(book, pages, file, tag, reference):
                problems.append(f"{file.relative_to(book)}: {problem} {reference}")
    if problems:
        sys.exit("\n".join(problems))
    print(f"Checked {sum(len(page.references) for page in pages.values())} links on {len(pages)} pages")


main()

"""Preprocessor for mdBook that makes the links of a Git browser work in the book.

Pages link to files anywhere in the repository. The book has no address of the repository to send readers to, so each
linked file or directory becomes a chapter. Paths in this script are relative to the repository, unless they are
called `location`, which is the path of a chapter in the book.
"""

import json
import posixpath
import re
import sys
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
# These pages are written for rustdoc, which provides their titles and takes unlabeled code for Rust.
MACRO_PAGES = "mesos-iac-macros/docs/"
# mdBook hides the lines of `rust` blocks that start with "# ", also in strings. It leaves the alias `rs` alone.
LANGUAGES = {".rs": "rs", ".sh": "bash", ".toml": "toml", ".py": "python", ".yml": "yaml", ".json": "json"}
FENCED_BLOCK = re.compile(r"^( *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
CODE_SPAN_OR_LINK = re.compile(r"(`+).+?\1|\]\(([^)\s#]+)(#[^)\s]*)?\)", re.DOTALL)


def walk_chapters(items):
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from walk_chapters(item["Chapter"]["sub_items"])


def locate_page(path):
    """Returns the location of a page that SUMMARY.md lists."""
    path = re.sub(r"(^|/)README\.md$", r"\1index.md", path)
    if path.startswith(MACRO_PAGES):
        return "macros/" + path.removeprefix(MACRO_PAGES)
    return path.removeprefix("docs/")


def adapt_macro_page(title, text):
    parts = FENCED_BLOCK.split(text)
    parts[0::2] = [re.sub(r"^#", "##", prose, flags=re.MULTILINE) for prose in parts[0::2]]
    parts[1::2] = [re.sub(r"\A```(standalone_crate|no_run|ignore)?\n", "```rust\n", code) for code in parts[1::2]]
    return f"# {title}\n\n{''.join(parts)}"


def list_source(file):
    text = file.read_text(encoding="utf-8")
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}{LANGUAGES.get(file.suffix, 'text')}\n{text.rstrip()}\n{fence}\n"


def render_source(path):
    """Returns a page with the content of a file, or of all files in a directory."""
    source = REPOSITORY / path
    if source.is_file():
        return f"# {path}\n\n{list_source(source)}"
    page = f"# {path}\n"
    for file in sorted(source.rglob("*")):
        name = file.relative_to(source)
        if file.is_file() and not {"target", "Cargo.lock"} & set(name.parts):
            page += f"\n## `{name}`\n\n{list_source(file)}"
    return page


def new_chapter(name, location, content, parents):
    return {
        "name": name,
        "content": content,
        "number": None,
        "sub_items": [],
        "path": location,
        "source_path": location,
        "parent_names": parents,
    }


class Book:
    def __init__(self, items):
        self.items = items
        self.problems = []
        # Chapters by the path of their source: those of SUMMARY.md, and those that only links lead to.
        self.pages = {}
        self.files = {}
        for chapter in walk_chapters(items):
            path = posixpath.normpath("docs/" + chapter["path"])
            chapter["path"] = chapter["source_path"] = locate_page(path)
            if path.startswith(MACRO_PAGES):
                chapter["content"] = adapt_macro_page(chapter["name"], chapter["content"])
            self.pages[path] = chapter

    def find_unlisted_pages(self):
        for file in sorted([*REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob(MACRO_PAGES + "*.md")]):
            path = file.relative_to(REPOSITORY).as_posix()
            if path not in self.pages and path != "docs/SUMMARY.md":
                self.problems.append(f"{path}: missing from docs/SUMMARY.md")

    def locate(self, path):
        """Returns the location of a link's target, and adds a chapter for it if the book has none."""
        if path in self.pages:
            return self.pages[path]["path"]
        if path.startswith("docs/") and not path.startswith("docs/book") and (REPOSITORY / path).is_file():
            # mdBook copies pictures.
            return path.removeprefix("docs/")
        if path not in self.files:
            # Web servers may refuse names that start with a dot.
            location = "files/" + path.removeprefix(".").removesuffix(".md") + ".md"
            chapter = self.files[path] = new_chapter(path, location, "", ["Linked files"])
            if path.endswith(".md"):
                chapter["content"] = (REPOSITORY / path).read_text(encoding="utf-8")
                self.redirect_links(path, chapter)
            else:
                chapter["content"] = render_source(path)
        return self.files[path]["path"]

    def redirect_links(self, path, chapter):
        def redirect(match):
            _, link, anchor = match.groups()
            if link is None or "://" in link:
                return match[0]
            target = posixpath.normpath(posixpath.join(posixpath.dirname(path), link))
            if target.startswith(("../", "/")) or not (REPOSITORY / target).exists():
                self.problems.append(f"{path}: broken link {link}")
                return match[0]
            return f"]({posixpath.relpath(self.locate(target), posixpath.dirname(chapter['path']) or '.')}{anchor or ''})"

        parts = FENCED_BLOCK.split(chapter["content"])
        parts[0::2] = [CODE_SPAN_OR_LINK.sub(redirect, prose) for prose in parts[0::2]]
        chapter["content"] = "".join(parts)

    def append_linked_files(self):
        files = [self.files[path] for path in sorted(self.files)]
        links = "".join(f"- [{file['name']}]({file['path'].removeprefix('files/')})\n" for file in files)
        text = f"# Linked files\n\nThe manual links to these files of the repository. Searches skip them.\n\n{links}"
        index = new_chapter("Linked files", "files/index.md", text, [])
        # The sidebar nests chapters by their numbers, although it shows none.
        index["number"] = [sum(1 for _ in walk_chapters(self.items)) + 1]
        for number, file in enumerate(files, 1):
            file["number"] = [*index["number"], number]
            index["sub_items"].append({"Chapter": file})
        self.items.append({"Chapter": index})


def main():
    # mdBook first asks with the argument `supports` whether the preprocessor works with a renderer.
    if len(sys.argv) > 1:
        return
    _, content = json.load(sys.stdin.buffer)
    book = Book(content["items"])
    book.find_unlisted_pages()
    for path, chapter in book.pages.items():
        book.redirect_links(path, chapter)
    if book.problems:
        sys.exit("\n".join(book.problems))
    book.append_linked_files()
    json.dump(content, sys.stdout)


main()

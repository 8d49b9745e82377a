#!/usr/bin/env python3
"""Prints a random sample of the project's texts for proofreading.

usage: sample-texts.py SEED [COUNT]           two samples: messages and help texts; documentation paragraphs
       sample-texts.py SEED [COUNT] --code    three samples: doc comments; other comments; private names

Each sample has COUNT texts (default: 30). Each text is printed with its location.
"""
import pathlib
import random
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
SOURCES = ["mesos-iac/core/src", "mesos-iac/src", "mesos-iac-macros/src"]
# Matches a message for users: a string literal that follows `#[error(`, `.hint(` or a similar call.
MESSAGE = re.compile(
    r"(?:#\[error\(|Error::message\(|Error::Other\(|CliError::\w+\(|\.finding\(|\.hint(?:ed)?\(|Problem::new\([^\"]{0,80}?|summary: |reject\(|invalid\(|fail\()"
    r"\s*(?:&?format!\(\s*)?\"((?:[^\"\\]|\\.)*)\"",
    re.S,
)
HELP = re.compile(r"^ *///? (.+(?:\n *///? .+)*)", re.M)
DOC_COMMENT = re.compile(r"^ *//[/!] .+(?:\n *//[/!].*)*", re.M)
COMMENT = re.compile(r"^ *// .+(?:\n *// .+)*", re.M)
# Matches the declaration of a private item. Public names are not reviewed, because renaming them would break users'
# code.
PRIVATE = re.compile(r"^ *(?:pub\((?:crate|super)\) )?(?:const |async )*(?:fn|struct|enum|const|static|trait|type|mod) (\w{4,}) *[(<:;={][^\n]*", re.M)

# Matches public traits and all trait implementations, which are removed before searching for private names. Their
# methods have no `pub`, so PRIVATE would match them even if they are public. The methods of a private trait are still
# found in the trait's declaration.
TRAIT_METHODS = re.compile(r"^( *)(?:pub trait |impl\b[^{;]* for )[^{;]*\{\n.*?^\1\}", re.M | re.S)


def messages():
    for source in SOURCES:
        for path in sorted((ROOT / source).rglob("*.rs")):
            text = path.read_text().split("#[cfg(test)]\nmod tests")[0]
            texts = [(match.start(), match.group(1)) for match in MESSAGE.finditer(text)]
            if path.name == "args.rs":
                texts += [(match.start(), re.sub(r"\n *///? ", " ", match.group(1))) for match in HELP.finditer(text)]
            for start, literal in texts:
                literal = re.sub(r"\\\n\s*", "", literal)
                if literal.count(" ") >= 2:
                    yield f"{path.relative_to(ROOT)}:{text.count(chr(10), 0, start) + 1}", literal


def paragraphs():
    pages = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").glob("*.md"))]
    for path in pages:
        text = re.sub(r"^```.*?^```\n", "", path.read_text(), flags=re.S | re.M)
        for block in re.split(r"\n\s*\n", text):
            for paragraph in block.split("\n") if block.startswith("|") else [block]:
                if paragraph.count(" ") >= 8 and not re.match(r"\|[-| ]+$", paragraph):
                    yield str(path.relative_to(ROOT)), " ".join(paragraph.split())


def code(pattern):
    folders = [ROOT / folder for folder in (*SOURCES, "mesos-iac/benches", "examples", "tests")]
    for path in sorted(path for folder in folders for path in folder.rglob("*.rs")):
        if "released/programs" in str(path):
            continue
        text = path.read_text()
        if pattern is PRIVATE:
            text = TRAIT_METHODS.sub(lambda block: "\n" * block.group(0).count("\n"), text)
        for match in pattern.finditer(text):
            line = text.count("\n", 0, match.start()) + 1
            yield f"{path.relative_to(ROOT)}:{line}", re.sub(r"\s*\n *//[/!]? ?", " ", match.group(0).strip())


def main():
    words = [word for word in sys.argv[1:] if word != "--code"]
    if len(words) not in (1, 2) or not all(word.isdigit() for word in words):
        sys.exit(__doc__)
    count = int(words[1]) if len(words) == 2 else 30
    draw = random.Random(int(words[0]))
    kinds = {"messages": messages(), "paragraphs": paragraphs()}
    if "--code" in sys.argv:
        kinds = {"doc comments": code(DOC_COMMENT), "comments": code(COMMENT), "private names": code(PRIVATE)}
    for name, texts in ((name, sorted(set(texts))) for name, texts in kinds.items()):
        print(f"== {count} of {len(texts)} {name}\n")
        for number, (place, text) in enumerate(draw.sample(texts, count), 1):
            print(f"{number}. [{place}] {text}\n")


main()

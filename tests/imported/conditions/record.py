"""Evaluates the Stacki conditions in answers.json with Python, and writes the results back to that file.

Each row has a condition and two results. Run the script twice: Python 2.7 writes the first result (Stacki 1 to 4), and
Python 3 writes the second (Stacki 5). `null` means that the condition raises an exception that stops Stacki. The script
converts names and values as Stacki does, and then passes the condition to `eval`.
"""
import json
import os
import re
import sys
import warnings

IS_OLD = sys.version_info[0] == 2
WORDS = dict.fromkeys("on true yes y".split(), True)
WORDS.update(dict.fromkeys("off false no n".split(), False))
HERE = os.path.dirname(os.path.abspath(__file__))
# Read the attributes with `eval`, as Stacki does. Conditions can compare strings with `is`, and the result of `is`
# depends on how the strings were created.
ATTRIBUTES = eval(open(HERE + "/attributes.json").read())


def undot(value):
    return [undot(item) for item in value] if isinstance(value, list) else value.replace(".", "_DOT_")


class Names(dict):
    def __missing__(self, name):
        value = name if name.lower() in ("true", "false") else ATTRIBUTES.get(name.replace("_DOT_", "."))
        if value is None:
            return None
        for number in (int, float) if IS_OLD else ():
            try:
                return number(value)
            except ValueError:
                pass
        return WORDS.get(str(value).lower(), value if IS_OLD else undot(value))


def answer(text):
    text = undot(re.sub(r"&([\w.]+);", lambda entity: ATTRIBUTES.get(entity.group(1), ""), text))
    for old, new in (("&&", " and "), ("||", " or "), ("!=", " is not ")) if IS_OLD else ():
        text = text.replace(old, new)
    try:
        return not text or bool(eval(text, {}, Names()))
    except Exception:
        return None if IS_OLD else False


warnings.simplefilter("ignore")
rows = json.load(open(HERE + "/answers.json"))
for row in rows:
    row[1 if IS_OLD else 2] = answer(str(row[0]))
with open(HERE + "/answers.json", "w") as answers:
    answers.write("[\n" + ",\n".join(json.dumps(row) for row in rows) + "\n]\n")

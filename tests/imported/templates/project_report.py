"""Classifies each role and text of a host as equal, as a difference that mesos-iac names, or as a silent difference."""
import collections
import difflib

OUTCOMES = ["equal", "named", "silent"]


def judge_difference(owner, description, actual):
    return ("named", actual.undecided[owner]) if owner in actual.undecided else ("silent", description)


def judge_roles(expected, actual):
    wanted = {(host, role): count for host, roles in expected["roles"].items() for role, count in roles.items()}
    # The role for the tasks of a play has a file and a line as its origin, and no counterpart in Ansible.
    for host, role in sorted(key for key in {*wanted, *actual.uses} if ":" not in key[1]):
        theirs, own = wanted.get((host, role), 0), actual.uses[host, role]
        description = f"{theirs} uses in Ansible, {own} in the import"
        yield host, role, *(("equal", "") if theirs == own else judge_difference(role, description, actual))


def judge_text(case, results, expected, actual):
    owner = case["owner"]
    if obstacle := actual.obstacles.get((owner, case["task"])):
        return "named", obstacle
    if not results:
        return judge_difference(owner, "the import has no such text", actual)

    # With a different number of uses, which `judge_roles` reports, any use may be the counterpart.
    if case["use"] is not None and len(results) == expected["roles"][case["host"]][owner]:
        results = [results[case["use"]]]
    if {"Ok": case["text"]} in results:
        return "equal", ""
    if "Err" in results[0]:
        return "named", results[0]["Err"]

    lines = difflib.unified_diff(case["text"].split("\n"), results[0]["Ok"].split("\n"), "Ansible", "import", n=0, lineterm="")
    return judge_difference(owner, "\n    ".join(["", *lines][:20]), actual)


def compare(root, expected, actual):
    """Prints all differences, and returns the exit code."""
    roles = list(judge_roles(expected, actual))
    texts = [(case["host"], case["task"], *judge_text(case, actual.texts[number], expected, actual))
             for number, case in enumerate(expected["templates"])]
    differences = collections.defaultdict(set)
    for host, subject, outcome, description in roles + texts:
        if outcome != "equal":
            differences[outcome, subject, description].add(host)

    if actual.fresh_findings != actual.findings:
        print(f"check --deny-warnings without facts:\n{actual.fresh_findings}")
    print(f"check --deny-warnings:\n{actual.findings}")
    for flaw in actual.flaws:
        print(f"flaw of the fresh import: {flaw}")
    for failure in dict.fromkeys(expected["failures"]):
        print(f"fails in Ansible: {failure}")
    for (outcome, subject, description), hosts in sorted(differences.items()):
        print(f"{outcome}: {subject} on {', '.join(sorted(hosts))}: {description}")
    for title, rows in [("roles", roles), ("texts", texts)]:
        print(f"{root.name}: {title}:", ", ".join(f"{sum(row[2] == one for row in rows)} {one}" for one in OUTCOMES))
    print(f"{root.name}: {len(expected['facts'])} hosts, {expected['no_ops']} tasks without effect, "
          f"{len(expected['failures'])} failed in Ansible")

    # Without this list, an import that rejects nearly everything would pass.
    listing = root / "named-differences.txt"
    named = sorted({subject for outcome, subject, _ in differences if outcome == "named"})
    if listing.exists() and (named != listing.read_text().split() or expected["failures"]):
        print(f"expected no failure in Ansible, and exactly the named differences in {listing.name}")
        return 1
    outcomes = {row[2] for row in roles + texts}
    return int(bool(actual.flaws) or "silent" in outcomes or "equal" not in outcomes)

"""Prints the errors and differences of a repository, and counts its cases."""
import collections
import difflib
import json


def print_difference(name, expected, actual):
    lines = difflib.unified_diff(expected.split("\n"), actual.split("\n"), "Ansible", "mesos-iac", lineterm="")
    print(f"DIFFERENT: {name}", *(line[:300] for line in list(lines)[:20]), sep="\n    ")


def count_templates(cases):
    counts = collections.Counter(unparsable=cases["unparsable"], secrets=len(cases["secrets"]),
                                 generated=cases["generated_passwords"])
    for case in cases["templates"]:
        counts.update(templates=1, rendered=int("expected" in case), accepted=int("error" not in case))
        if "error" in case:
            print(f"rejected: {case['path']}: {case['error']}")
        elif "actual" in case:
            is_same = case["actual"] == case["expected"]
            counts.update(compared=1, same=int(is_same), different=int(not is_same), guessed=case["guessed"],
                          with_guess=int(case["guessed"] > 0), with_secret=int(case["has_secret"]), with_set=int(case["has_set"]))
            if not is_same:
                print_difference(case["path"], case["expected"], case["actual"])
    return counts


def count_variables(cases):
    """Compares the JSON of values, which shows their types and the order of their keys."""
    counts = collections.Counter(variables=len(cases["variables"]))
    for case in (case for case in cases["variables"] if "expected" in case):
        name = f"variable {case['name']} of {case['role'] or 'group_vars'}"
        counts.update(evaluated=1, with_expression=int(case["has_expression"]), with_set=int(case["has_set"]))
        if "error" in case:
            counts.update(errors=1, unsupported_facts=int("unsupported fact" in case["error"]))
            print(f"error: {name}: {case['error']}")
        elif "actual" in case:
            is_same = case["actual"] == case["expected"]
            counts.update(same=int(is_same), different=int(not is_same), with_secret=int(case["has_secret"]),
                          same_with_expression=int(is_same and case["has_expression"]))
            if not is_same:
                print_difference(name, *(json.dumps(json.loads(case[key]), indent=1) for key in ("expected", "actual")))
    return counts


def share(counts, part, whole):
    return f"{counts[part]} ({100 * counts[part] / max(counts[whole], 1):.1f} %)"


def print_ansible_summary(name, templates, variables):
    print(f"{name}: Ansible renders {templates['rendered']} of {templates['templates']} templates, and evaluates "
          f"{variables['evaluated']} of {variables['variables']} variables")
    print(f"  skipped files without valid Jinja: {templates['unparsable']}; secrets: {templates['secrets']}, "
          f"of which {templates['generated']} replace a generated password", flush=True)


def print_summary(name, templates, variables):
    print_ansible_summary(name, templates, variables)
    print(f"  templates: {templates['templates']}; accepted: {share(templates, 'accepted', 'templates')}; compared: "
          f"{templates['compared']}; same: {share(templates, 'same', 'compared')}; different: {templates['different']}")
    print(f"    compared with guessed values: {templates['with_guess']} ({templates['guessed']} values); with a secret: "
          f"{templates['with_secret']}; with an ordered set: {templates['with_set']}")
    print(f"  variables evaluated by Ansible: {variables['evaluated']}; same: {share(variables, 'same', 'evaluated')}; errors: "
          f"{variables['errors']} ({variables['unsupported_facts']} for unsupported facts); different: {variables['different']}")
    print(f"    with an expression: {variables['with_expression']}, of which same: "
          f"{share(variables, 'same_with_expression', 'with_expression')}; with a secret: {variables['with_secret']}; "
          f"with an ordered set: {variables['with_set']}", flush=True)

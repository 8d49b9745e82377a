#!/usr/bin/env python3
"""Writes Rust files that compile only while the public API of a release is accepted.

usage: pin_api.py RUSTDOC_JSON_DIRECTORY OUTPUT_DIRECTORY

Reads the rustdoc JSON of Rust 1.95. README.md shows how to create it. Omits the paths and signatures that other releases pin.
"""
import json, pathlib, re, sys, textwrap
from collections import defaultdict

CRATES = {name: json.load(open(f"{sys.argv[1]}/{name}.json")) for name in ("mesos_iac", "mesos_iac_core")}
BY_DEFINITION = {(tuple(entry["path"]), entry["kind"]): (crate, int(id)) for crate, doc in CRATES.items()
                 for id, entry in doc["paths"].items() if entry["crate_id"] == 0}
UNPINNED_TRAITS = {"StructuralPartialEq", "TrivialClone", "Freeze", "UnsafeUnpin", "Unpin", "UnwindSafe",
                   "RefUnwindSafe", "Drop"}
STATIC = "'static"
PRELUDE = set("String Vec Option Box Clone Copy Send Sync Sized Default Eq PartialEq Ord PartialOrd From Into TryFrom "
              "AsRef Iterator IntoIterator FromIterator Extend Fn FnMut FnOnce ToString Future".split())


class Unnameable(Exception):
    """A signature contains a type or trait that has no public path."""


def item(key): return CRATES[key[0]]["index"].get(str(key[1]))
def split(value): return next(iter(value.items())) if isinstance(value, dict) else (value, None)
def is_hidden(it): return "doc(hidden)" in json.dumps(it["attrs"])
def angled(parts): return f"<{', '.join(parts)}>" if parts else ""


def resolve(crate, id):
    entry = CRATES[crate]["paths"].get(str(id))
    return BY_DEFINITION.get((tuple(entry["path"]), entry["kind"]), (crate, id)) if entry else (crate, id)


def members(module):
    """Returns the (name, item) pairs of a module. Its own items shadow those of glob imports."""
    own, globbed = [], []
    for id in item(module)["inner"]["module"]["items"]:
        it = item((module[0], id))
        use = it["inner"].get("use")
        # The front page hides its glob imports only to stay short.
        is_front_glob = use and use["is_glob"] and module[1] == CRATES[module[0]]["root"]
        if is_hidden(it) and not is_front_glob:
            continue
        if not use:
            own.append((it["name"], (module[0], id)))
        elif use["is_glob"]:
            globbed += members(resolve(module[0], use["id"]))
        else:
            own.append((use["name"], resolve(module[0], use["id"])))
    # The re-export of a function also names a private module of the same name.
    own = [(name, key) for name, key in own if not is_module(key) or item(key)["visibility"] == "public"]
    slot = lambda name, key: (name, is_module(key))
    taken = {slot(*member) for member in own}
    return own + [member for member in globbed if slot(*member) not in taken]


def is_module(key): return bool(item(key)) and "module" in item(key)["inner"]


MODULES, PATHS = {}, defaultdict(list)


def walk(path, module):
    MODULES[path] = sorted({name for name, _ in members(module)} - {"_"})
    for name, key in members(module):
        if name != "_":
            PATHS[key].append(f"{path}::{name}")
        if is_module(key):
            walk(f"{path}::{name}", key)


def public_path(key):
    path = min(PATHS[key], key=lambda path: (path.startswith("mesos_iac_core"), path.count("::"), path))
    return re.sub("^mesos_iac::", "m::", path)


class Printer:
    """Prints the types of one crate. `names` replaces generic parameters, such as `Self` and `'_`."""

    def __init__(self, crate, names=None):
        self.crate, self.names = crate, names or {}

    def eliding(self, lifetime):
        """Returns a printer that writes `lifetime` for each elided lifetime."""
        return Printer(self.crate, self.names | {"'_": lifetime})

    def name(self, id):
        key = resolve(self.crate, id)
        if key in PATHS and item(key):
            return public_path(key)
        path = CRATES[self.crate]["paths"].get(str(id), {"path": ["mesos_iac"]})["path"]
        root, name = path[0], path[-1]
        if root in ("std", "core", "alloc"):
            module = path[1] + ("::atomic" if "atomic" in path else "::mpsc" if "mpsc" in path else "")
            return name if name in PRELUDE else f"std::{module}::{name}"
        if root in ("serde", "serde_core"):
            return f"serde::{path[1]}::{name}"
        if root in ("serde_json", "clap_builder"):
            return f"{root.replace('clap_builder', 'm::cli::clap')}::{name}"
        if name == "DynClone":
            return "Clone"
        if root == "tokio":
            return "::".join(path[:2] + [name])
        raise Unnameable("::".join(path))

    def lifetime(self, name): return self.names.get(name, name)
    def path(self, path, more=()): return self.name(path["id"]) + self.arguments(path["args"], more)

    def arguments(self, arguments, more=()):
        kind, value = split(arguments or {"angle_bracketed": {"args": [], "constraints": []}})
        if kind == "parenthesized":
            p = self.eliding("'_")
            return f"({', '.join(map(p.type, value['inputs']))}){p.output(value)}"
        show = {"lifetime": self.lifetime, "type": self.type, "const": lambda constant: constant["expr"]}
        parts = [show[kind](argument) for kind, argument in map(split, value["args"])]
        for constraint in value["constraints"]:
            kind, bound = split(constraint["binding"])
            parts.append(constraint["name"] + (f" = {self.type(bound['type'])}" if kind == "equality"
                                               else f": {self.bounds(bound)}"))
        return angled(parts + list(more))

    def output(self, signature): return f" -> {self.type(signature['output'])}" if signature["output"] else ""
    def binder(self, parameters): return f"for{angled([p['name'] for p in parameters])} " if parameters else ""
    def bounds(self, bounds): return " + ".join(map(self.bound, bounds))

    def bound(self, bound):
        kind, value = split(bound)
        if kind == "trait_bound":
            return self.binder(value["generic_params"]) + "?" * (value["modifier"] == "maybe") + self.path(value["trait"])
        return self.lifetime(value) if kind == "outlives" else f"use<{', '.join(split(v)[1] for v in value)}>"

    def type(self, type):
        kind, v = split(type)
        match kind:
            case "resolved_path": return self.path(v)
            case "generic": return self.names.get(v, v)
            case "primitive": return "!" if v == "never" else v
            case "tuple": return f"({', '.join(map(self.type, v))}{',' * (len(v) == 1)})"
            case "slice": return f"[{self.type(v)}]"
            case "array": return f"[{self.type(v['type'])}; {v['len']}]"
            case "impl_trait": return f"impl {self.bounds(v)}"
            case "borrowed_ref":
                target = self.type(v["type"])
                target = f"({target})" if re.match(r"(dyn|impl) .* \+ ", target) else target
                lifetime = self.lifetime(v["lifetime"] or "'_")
                return "&" + f"{lifetime} " * (lifetime != "'_") + "mut " * v["is_mutable"] + target
            case "dyn_trait":
                traits = [self.binder(t["generic_params"]) + self.path(t["trait"]) for t in v["traits"]]
                return "dyn " + " + ".join(traits + ([self.lifetime(v["lifetime"])] if v["lifetime"] else []))
            case "function_pointer":
                p = self.eliding("'_")
                inputs = ", ".join(p.type(type) for _, type in v["sig"]["inputs"])
                return f"{p.binder(v['generic_params'])}fn({inputs}){p.output(v['sig'])}"
            case "qualified_path":
                owner = self.type(v["self_type"])
                return (f"<{owner} as {self.path(v['trait'])}>" if v["trait"] and v["trait"]["path"] else owner) + f"::{v['name']}"
        raise ValueError(kind)

    def generics(self, *lists, first=()):
        """Returns the declared parameters, the names of those that are not lifetimes, and the predicates."""
        lifetimes, others = [v for v in first if v[0] == "'"], [v for v in first if v[0] != "'"]
        names, predicates = [], []
        for generics in lists:
            for parameter in generics["params"]:
                name, (kind, v) = parameter["name"], split(parameter["kind"])
                if name in self.names or v.get("is_synthetic"):
                    continue
                if kind == "lifetime":
                    lifetimes.append(name + (f": {' + '.join(v['outlives'])}" if v["outlives"] else ""))
                    continue
                names.append(name)
                others.append(f"const {name}: {self.type(v['type'])}" if kind == "const"
                              else name + (f": {self.bounds(v['bounds'])}" if v["bounds"] else ""))
            for predicate in generics["where_predicates"]:
                v = predicate["bound_predicate"]
                predicates.append(f"{self.binder(v['generic_params'])}{self.type(v['type'])}: {self.bounds(v['bounds'])}")
        return angled(lifetimes + others), names, predicates

    def signature(self, name, function, outer=(), first=(), keeps_self=False):
        given = function["sig"]["inputs"]
        # A free function has no `self` from which the result could take its lifetime.
        borrows = not keeps_self and given and given[0][0] == "self" and "borrowed_ref" in given[0][1]
        own = self.eliding("'me") if borrows else self
        declared, _, predicates = self.generics(*outer, function["generics"], first=["'me"] * bool(borrows) + list(first))
        inputs = [f"{'self' if keeps_self and name == 'self' else chr(97 + index)}: {(self if index else own).type(type)}"
                  for index, (name, type) in enumerate(given)]
        qualifiers = "const " * function["header"]["is_const"] + "async " * function["header"]["is_async"]
        return f"{qualifiers}fn {name}{declared}({', '.join(inputs)}){own.output(function['sig'])}{where(predicates)}"

    def call(self, path, function, outer=(), first=()):
        names = self.generics(function["generics"])[1]
        arguments = ", ".join(chr(97 + index) for index in range(len(function["sig"]["inputs"])))
        call = f"{path}{'::' * bool(names)}{angled(names)}({arguments}){'.await' * function['header']['is_async']}"
        return f"{self.signature('f', function, outer, first)} {{ {call} }}"


def where(predicates): return f" where {', '.join(predicates)}" if predicates else ""
def parameters(generics): return angled([parameter["name"] for parameter in generics["params"]])
def children(crate, ids): return [it for it in (item((crate, id)) for id in ids if id) if it and not is_hidden(it)]


LINES, COUNTS = [], defaultdict(int)


def pin(category, label, write):
    try:
        LINES.append(f"const _: () = {{ {write()} }};")
        COUNTS[category] += 1
    except Unnameable as error:
        print(f"not pinned: {label}: {error}", file=sys.stderr)


def pin_member(p, owner, member, outer, first=()):
    (kind, v), path = split(member["inner"]), f"{owner}::{member['name']}"
    if kind == "function":
        pin("methods", path, lambda: p.call(path, v, outer, first))
    elif kind == "assoc_const":
        pin("constants", path, lambda: f"const fn f{p.generics(*outer, first=first)[0]}() -> {p.eliding(STATIC).type(v['type'])} {{ {path} }}")


def pin_impls(crate, ids):
    plain = defaultdict(list)
    for it in children(crate, ids):
        impl = it["inner"]["impl"]
        trait, generics = impl["trait"], impl["generics"]
        if it["id"] in PINNED_IMPLS[crate] or impl["blanket_impl"] or impl["is_negative"]:
            continue
        PINNED_IMPLS[crate].add(it["id"])
        try:
            if not trait:
                owner = Printer(crate).eliding("'o").type(impl["for"])
                for member in children(crate, impl["items"]):
                    pin_member(Printer(crate, {"Self": owner}), f"<{owner}>", member, [generics], ["'o"] * ("'o" in owner))
            elif trait["path"].split("::")[-1] not in UNPINNED_TRAITS:
                p = Printer(crate, {v["name"]: STATIC for v in generics["params"] if "lifetime" in v["kind"]}).eliding(STATIC)
                owner = p.names["Self"] = p.type(impl["for"])
                types = [f"{v['name']} = {p.type(v['inner']['assoc_type']['type'])}"
                         for v in children(crate, impl["items"]) if "assoc_type" in v["inner"]]
                bound, (declared, names, predicates) = p.path(trait, types), p.generics(generics)
                bound = bound if names else bound.replace("Deserialize<'static>", "DeserializeOwned")
                predicates += [f"{name}: {STATIC}" for name in names if f"const {name}:" not in declared]
                plain[owner, declared, angled(names), tuple(predicates)].append(bound)
        except Unnameable as error:
            print(f"not pinned: an impl: {error}", file=sys.stderr)
    for (owner, declared, names, predicates), bounds in plain.items():
        # The compiler checks a predicate without parameters where it is declared, and any other at a call.
        call = f" fn g{declared}(){where(predicates)} {{ f::{names}() }}" if names else ""
        required = where([*predicates, f"{owner}: {' + '.join(sorted(bounds))}"])
        LINES.append(f"const _: () = {{ fn f{declared}(){required} {{}}{call} }};")
        COUNTS["trait implementations"] += len(bounds)


def implement(crate, path, trait, with_defaults):
    p, body = Printer(crate), []
    for member in children(crate, trait["items"]):
        kind, v = split(member["inner"])
        if kind == "function" and (with_defaults or not v["has_body"]):
            body.append(f"{p.signature(member['name'], v, keeps_self=True)} {{ loop {{}} }}")
        elif kind == "assoc_const" and (with_defaults or not v["value"]):
            body.append(f"const {member['name']}: {p.type(v['type'])} = panic!();")
        elif kind == "assoc_type":
            body.append(f"type {member['name']} = X;")
    bounds = [v["inner"]["assoc_type"]["bounds"] for v in children(crate, trait["items"]) if "assoc_type" in v["inner"]]
    declared, _, predicates = p.generics(trait["generics"], first=["X"])
    predicates += [f"{name}: {p.bounds(v)}" for name, v in [("Self", trait["bounds"])] + [("X", v) for v in bounds] if v]
    head = f"struct Own<X>(X); impl{declared} {path}{parameters(trait['generics'])} for Own<X>{where(predicates)} {{"
    return "\n    ".join([head] + body) + "\n}"


def is_exhaustive(it): return "non_exhaustive" not in json.dumps(it["attrs"])


def exhaustive_pattern(crate, path, it, layout):
    """Returns a pattern that names all fields of a struct or variant, or None if users cannot write such a pattern."""
    form, shape = split(layout)
    ids = shape["fields"] if isinstance(shape, dict) else shape or []
    fields = children(crate, ids)
    if not is_exhaustive(it) or len(fields) < len(ids) or isinstance(shape, dict) and shape["has_stripped_fields"]:
        return None
    if form == "tuple":
        return f"{path}({', '.join('_' for _ in fields)})"
    return f"{path} {{ {', '.join(field['name'] + ': _' for field in fields)} }}" if shape else path


def pin_exhaustiveness(crate, path, it, head):
    """Rejects new fields and variants where they would break a user's struct literal or `match`."""
    kind, v = split(it["inner"])
    if kind == "struct":
        if pattern := exhaustive_pattern(crate, path, it, v["kind"]):
            pin("exhaustive structs", path, lambda: f"{head()} {{ let {pattern} = a; }}")
        return
    variants = children(crate, v["variants"])
    patterns = [exhaustive_pattern(crate, f"{path}::{variant['name']}", variant, variant["inner"]["variant"]["kind"])
                or f"{path}::{variant['name']} {{ .. }}" for variant in variants]
    is_closed = is_exhaustive(it) and not v["has_stripped_variants"] and len(variants) == len(v["variants"])
    arms = "".join(f"{pattern} => {{}} " for pattern in patterns + ["_"] * (not is_closed))
    pin("exhaustive enums" if is_closed else "open enums", path, lambda: f"{head()} {{ match *a {{ {arms}}} }}")


def pin_item(key):
    crate, path, (kind, v) = key[0], public_path(key), split(item(key)["inner"])
    p = Printer(crate)
    if kind == "function":
        pin("functions", path, lambda: p.call(path, v))
    elif kind in ("constant", "static"):
        p = p.eliding(STATIC)
        pin("constants", path, lambda: f"const fn f() -> &'static {p.type(v['type'])} {{ &{path} }}" if kind == "static"
            else f"const fn f() -> {p.type(v['type'])} {{ {path} }}")
    elif kind == "type_alias":
        pin("aliases", path, lambda: f"fn f{p.generics(v['generics'])[0]}(a: {path}{parameters(v['generics'])}) -> {p.type(v['type'])} {{ a }}")
    elif kind == "trait":
        bound = path + parameters(v["generics"])
        members = children(crate, v["items"])
        for member in members:
            pin_member(Printer(crate, {"Self": "X"}), f"<X as {bound}>", member, [v["generics"]], [f"X: {bound}"])
        if v["is_dyn_compatible"] and not any("assoc_type" in member["inner"] for member in members):
            pin("trait objects", path, lambda: f"fn f{p.generics(v['generics'])[0]}(_: &dyn {bound}) {{}}")
        # Only a derive can implement a trait that requires hidden items.
        hidden = [it for it in (item((crate, id)) for id in v["items"]) if is_hidden(it)]
        if all(it["inner"].get("function", {}).get("has_body") for it in hidden):
            pin("implementable traits", path, lambda: implement(crate, path, v, False))
            if any(member["inner"].get("function", {}).get("has_body") for member in members):
                pin("traits with overridden defaults", path, lambda: implement(crate, path, v, True))
        pin_impls(crate, v["implementations"])
    elif kind in ("struct", "enum"):
        owner = p.names["Self"] = path + parameters(v["generics"])
        head = lambda: f"fn f{p.generics(v['generics'])[0]}(a: &{owner}){where(p.generics(v['generics'])[2])}"
        fields = lambda shape: children(crate, shape["fields"] if isinstance(shape, dict) else shape or [])
        typed = lambda field, value: f"let _: *const {p.type(field['inner']['struct_field'])} = &raw const {value};"
        for field in fields(split(v["kind"])[1]) if kind == "struct" else []:
            pin("fields", f"{path}.{field['name']}", lambda: f"{head()} {{ {typed(field, 'a.' + field['name'])} }}")
        for variant in children(crate, v.get("variants", [])):
            form, shape = split(variant["inner"]["variant"]["kind"])
            names = [f"b{index}" for index in range(len(fields(shape)))]
            named = "".join(f"{field['name']}: {name}, " for field, name in zip(fields(shape), names))
            pattern = {"plain": "", "tuple": f"({', '.join(names)})", "struct": f" {{ {named}.. }}"}[form]
            checks = lambda: " ".join(typed(field, "*" + name) for field, name in zip(fields(shape), names))
            pin("variants", path, lambda: f"{head()} {{ if let {path}::{variant['name']}{pattern} = a {{ {checks()} }} }}")
        pin_exhaustiveness(crate, path, item(key), head)
        pin_impls(crate, v["impls"])


def write(name, lines):
    head = ["// Generated by tests/released/pin_api.py. Do not edit.",
            '#![allow(warnings, clippy::all, reason = "generated code that is only compiled")]', ""]
    open(f"{sys.argv[2]}/{name}", "w").write("\n".join(head + lines) + "\n")


for crate, doc in CRATES.items():
    walk(crate, (crate, doc["root"]))


def read_other_pins(name):
    paths = pathlib.Path(__file__).parent.glob(f"*/api/{name}")
    return "".join(path.read_text() for path in paths if not path.parent.samefile(sys.argv[2]))


for path, names in re.findall(r"use ([\w:]+)::\{([^}]*)\}", read_other_pins("paths.rs")):
    MODULES[path] = sorted(set(MODULES.get(path, ())) - set(names.replace(",", " ").split()))
imports = [f"const _: () = {{ use {path}::{{\n{textwrap.fill(', '.join(names), 120, initial_indent='    ', subsequent_indent='    ')}\n}}; }};"
           for path, names in sorted(MODULES.items()) if names]
write("paths.rs", imports)
PINNED_IMPLS = defaultdict(set)
for key in sorted(filter(item, PATHS), key=public_path):
    pin_item(key)
pinned_earlier = read_other_pins("signatures.rs")
write("signatures.rs", ["use mesos_iac as m;", ""] + [line for line in LINES if line not in pinned_earlier])
print(f"{sum(map(len, MODULES.values()))} new paths in {len(MODULES)} modules, {dict(COUNTS)}")

//! Generates two pages of the manual and tests that they are current. `docs/kinds/README.md` comes from the doc comments
//! of the resource kinds, and `docs/reference/lints.md` comes from the lints. Also checks the links, quoted output and examples
//! on all pages.

use crate::repository::rules::rust_files;
use crate::support::{Lab, repository};
use mesos_iac::lint::{self, Lint};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use syn::parse::ParseStream;
use syn::{
    Attribute, Expr, ExprLit, FnArg, Ident, ImplItem, Item, ItemFn, Lit, Meta, Pat, ReturnType, Token, Type, UseTree,
    Visibility,
};

const UPDATE_COMMAND: &str = "INSTA_UPDATE=always cargo test --test it docs::";

#[test]
fn resources_page_is_current() {
    assert_page_is_current("resources.md", &generate_resources_page());
}

#[test]
fn lints_page_is_current() {
    assert_page_is_current("lints.md", &generate_lints_page());
}

/// Asserts that a page in `docs/` equals the generated text. With `INSTA_UPDATE=always`, overwrites the page instead.
fn assert_page_is_current(name: &str, generated: &str) {
    let path = repository().join("docs").join(name);
    if should_update_pages() {
        fs::write(path, generated).unwrap();
        return;
    }
    let current = fs::read_to_string(path).unwrap_or_default();
    let equal = current
        .lines()
        .zip(generated.lines())
        .take_while(|(current, generated)| current == generated);
    let first = equal.count();
    assert!(
        current == generated,
        "docs/{name} is outdated from line {}; update it with `{UPDATE_COMMAND}`",
        first + 1
    );
}

fn should_update_pages() -> bool {
    std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always")
}

// Generation of resources.md

const KINDS_DIRECTORY: &str = "mesos-iac/core/src/kinds";

const RESOURCES_INTRODUCTION: &str = "\
# Resources

<!-- Generated from the doc comments of the resource kinds by tests/it/repository/docs.rs. Do not edit. -->

A resource describes one part of a host's desired state. Roles declare resources with `cx.add(…)` or `#[resource(…)]`.
Properties that are not set are left unchanged.

[Order, restarts and reloads](definitions.md#order) work the same for all kinds. If no kind on this page fits, write a
[custom kind](custom-kinds.md). The API reference describes each kind in full: `cargo doc --open -p mesos-iac`.

Each name links to an example. A real host is a [container with systemd](../tests/testbed/README.md) and Debian's tools.
";

/// Resource kinds that cannot be tested completely on a test host, because test hosts share this machine's kernel. Each
/// entry describes how the kind is tested.
const PARTLY_TESTED_KINDS: [(&str, &str); 6] = [
    ("kernel_module", "real `modprobe` for the files; fake host for loading"),
    ("logical_volume", "real tools on loop devices, without activation"),
    (
        "selinux_boolean",
        "real `semanage` in its own store; fake host for `setsebool`",
    ),
    (
        "selinux_context",
        "real `semanage` in its own store; fake host for `restorecon`",
    ),
    ("swap", "real `mkswap`; fake host for `swapon`"),
    ("volume_group", "real tools on loop devices, without activation"),
];

/// Directories with the definitions and roles that the tests apply to real hosts.
const HOST_DEFINITION_DIRECTORIES: [&str; 3] = ["examples", "tests/clusters", "mesos-iac/src/roles/haproxy"];

/// Describes where a resource kind is tested. `definitions` is the source code of the definitions for test hosts.
/// Panics if that code never declares the kind.
fn describe_test_coverage(name: &str, definitions: &str) -> String {
    let is_call = |(start, _)| !definitions[..start].ends_with(|c: char| c.is_alphanumeric() || c == '_' || c == '.');
    let is_declared = definitions.match_indices(&format!("{name}(")).any(is_call);
    assert!(
        is_declared,
        "`{name}` has no test on a host: add one to tests/hosts/life_cycles"
    );
    let partly = PARTLY_TESTED_KINDS.iter().find(|(kind, _)| *kind == name);
    let limits = partly.map(|(_, limits)| *limits);
    let server = if name.starts_with("mysql_") {
        " with MariaDB"
    } else {
        ""
    };
    limits.map_or_else(|| format!("real host{server}"), str::to_owned)
}

/// Documentation of a function that declares a resource, such as `file`.
struct KindDocumentation {
    name: String,
    summary: String,
    example: String,
    /// Builder methods with their summaries.
    methods: Vec<(String, String)>,
}

fn generate_resources_page() -> String {
    let kinds = read_kinds();
    let mut page = String::from(RESOURCES_INTRODUCTION);
    // To check that every resource kind is tested, read the definitions that the tests apply to hosts. Skip the
    // `*_workload.rs` files: they are benchmarks and do not verify the state of a host. Also skip the definitions that
    // only run in sandboxes.
    let skipped = ["_workload.rs", "/coordinated.rs", "/inventories.rs", "/mistakes.rs"];
    let files = HOST_DEFINITION_DIRECTORIES
        .iter()
        .flat_map(|directory| rust_files(&repository().join(directory)))
        .filter(|file| !skipped.iter().any(|name| file.to_string_lossy().ends_with(name)));
    let definitions: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    page += "\n| kind | ensures | proved on |\n|---|---|---|\n";
    for KindDocumentation { name, summary, .. } in &kinds {
        let sentence = first_sentence(summary);
        let ensures = sentence.trim_start_matches("Ensures that ").trim_end_matches('.');
        let proof = describe_test_coverage(name, &definitions);
        writeln!(page, "| [`{name}`](#{name}) | {ensures} | {proof} |").unwrap();
    }
    for KindDocumentation {
        name,
        summary,
        example,
        methods,
    } in &kinds
    {
        write!(page, "\n## {name}\n\n{summary}\n\n```rust,ignore\n{example}```\n").unwrap();
        if !methods.is_empty() {
            page += "\n| method | effect |\n|---|---|\n";
        }
        for (call, effect) in methods {
            writeln!(page, "| `{call}` | {effect} |").unwrap();
        }
    }
    page
}

/// Reads the documentation of all resource kinds from their source files. Panics if a kind has no summary or no
/// example.
fn read_kinds() -> Vec<KindDocumentation> {
    let directory = repository().join(KINDS_DIRECTORY);
    let shared_methods = shared_methods(&directory);
    let mut kinds = Vec::new();
    let mut missing = Vec::new();
    for (module, name) in exported_functions(&directory) {
        let source = parse_rust_file(&directory.join(format!("{module}.rs")));
        let function = find_function(&source, &name).unwrap();
        let doc = doc_comment_text(&function.attrs);
        let kind = KindDocumentation {
            summary: first_paragraph(&doc),
            example: first_example(&doc),
            methods: builder_methods(&source, &return_type_name(function), &shared_methods),
            name,
        };
        if !kind.summary.starts_with("Ensures that ") {
            missing.push(format!(
                "`{}` has no summary that starts with `Ensures that`",
                kind.name
            ));
        }
        if kind.example.is_empty() {
            missing.push(format!("`{}` has no example", kind.name));
        }
        let undocumented = kind.methods.iter().filter(|(_, summary)| summary.is_empty());
        missing.extend(undocumented.map(|(call, _)| format!("`{}`: `{call}` has no summary", kind.name)));
        kinds.push(kind);
    }
    assert!(
        missing.is_empty(),
        "incomplete doc comments in {KINDS_DIRECTORY}:\n{}",
        missing.join("\n")
    );
    kinds
}

fn parse_rust_file(path: &Path) -> syn::File {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    syn::parse_file(&text).unwrap()
}

/// Returns the functions that `mod.rs` exports, each with its module.
fn exported_functions(directory: &Path) -> Vec<(String, String)> {
    let mut functions = Vec::new();
    for item in parse_rust_file(&directory.join("mod.rs")).items {
        if let Item::Use(item) = item
            && matches!(item.vis, Visibility::Public(_))
            && let UseTree::Path(path) = item.tree
        {
            let mut names = Vec::new();
            collect_names(&path.tree, &mut names);
            let is_function = |name: &String| name.starts_with(|first: char| first.is_ascii_lowercase());
            functions.extend(
                names
                    .into_iter()
                    .filter(is_function)
                    .map(|name| (path.ident.to_string(), name)),
            );
        }
    }
    functions
}

fn collect_names(tree: &UseTree, names: &mut Vec<String>) {
    match tree {
        UseTree::Name(name) => names.push(name.ident.to_string()),
        UseTree::Group(group) => group.items.iter().for_each(|tree| collect_names(tree, names)),
        _ => {}
    }
}

fn find_function<'s>(source: &'s syn::File, name: &str) -> Option<&'s ItemFn> {
    source.items.iter().find_map(|item| match item {
        Item::Fn(function) if function.sig.ident == name => Some(function),
        _ => None,
    })
}

fn type_name(of: &Type) -> String {
    match of {
        Type::Path(path) => path.path.segments.last().unwrap().ident.to_string(),
        _ => String::new(),
    }
}

fn return_type_name(function: &ItemFn) -> String {
    match &function.sig.output {
        ReturnType::Type(_, returned) => type_name(returned),
        ReturnType::Default => String::new(),
    }
}

/// Returns the call syntax and the summary of each public method of a builder. Includes methods that a macro generates.
fn builder_methods(
    source: &syn::File,
    builder: &str,
    shared: &BTreeMap<String, Vec<ImplItem>>,
) -> Vec<(String, String)> {
    let mut methods = Vec::new();
    for item in &source.items {
        if let Item::Impl(block) = item
            && block.trait_.is_none()
            && type_name(&block.self_ty) == builder
        {
            for item in &block.items {
                match item {
                    ImplItem::Macro(call) => {
                        match call.mac.path.get_ident().and_then(|name| shared.get(&name.to_string())) {
                            Some(items) => methods.extend(items.iter().filter_map(describe_method)),
                            None => methods.push(call.mac.parse_body_with(parse_method_macro).unwrap()),
                        }
                    }
                    item => methods.extend(describe_method(item)),
                }
            }
        }
    }
    methods
}

fn describe_method(item: &ImplItem) -> Option<(String, String)> {
    let ImplItem::Fn(method) = item else { return None };
    if !matches!(method.vis, Visibility::Public(_)) {
        return None;
    }
    let arguments: Vec<String> = method.sig.inputs.iter().filter_map(argument_name).collect();
    let call = format!(".{}({})", method.sig.ident, arguments.join(", "));
    Some((
        call,
        first_paragraph(&doc_comment_text(&method.attrs)).replace('|', "\\|"),
    ))
}

/// Parses a macro call that generates a one-argument method, and returns the method's call syntax and summary. The
/// macro's input is a doc comment, the method name, and further arguments that are ignored.
fn parse_method_macro(input: ParseStream<'_>) -> syn::Result<(String, String)> {
    let attributes = input.call(Attribute::parse_outer)?;
    let name: Ident = input.parse()?;
    while input.parse::<Option<Token![,]>>()?.is_some() {
        input.parse::<Expr>()?;
    }
    Ok((
        format!(".{name}({name})"),
        first_paragraph(&doc_comment_text(&attributes)).replace('|', "\\|"),
    ))
}

fn argument_name(argument: &FnArg) -> Option<String> {
    match argument {
        FnArg::Typed(typed) => match &*typed.pat {
            Pat::Ident(name) => Some(name.ident.to_string()),
            _ => None,
        },
        FnArg::Receiver(_) => None,
    }
}

/// Returns the methods that macros add to several builders, keyed by macro name. The macros are defined in
/// `builder.rs`, `sql.rs` and `tool.rs`.
fn shared_methods(directory: &Path) -> BTreeMap<String, Vec<ImplItem>> {
    let mut macros = BTreeMap::new();
    let files = ["builder.rs", "sql.rs", "tool.rs"].map(|file| parse_rust_file(&directory.join(file)));
    for item in files.into_iter().flat_map(|file| file.items) {
        if let Item::Macro(item) = item
            && let Some(name) = item
                .ident
                .filter(|name| name != "impl_declare" && name != "merge_method")
        {
            let rule = item.mac.tokens.to_string();
            let body = rule
                .split_once("=>")
                .map_or("", |(_, body)| body.trim().trim_end_matches(';'));
            let block: syn::ItemImpl = syn::parse_str(&format!("impl Builder {body}")).unwrap();
            macros.insert(name.to_string(), block.items);
        }
    }
    macros
}

// Parsing of doc comments

fn doc_comment_text(attributes: &[Attribute]) -> String {
    let mut doc = String::new();
    for attribute in attributes {
        if let Meta::NameValue(pair) = &attribute.meta
            && pair.path.is_ident("doc")
            && let Expr::Lit(ExprLit {
                lit: Lit::Str(line), ..
            }) = &pair.value
        {
            let line = line.value();
            doc += line.strip_prefix(' ').unwrap_or(&line);
            doc.push('\n');
        }
    }
    doc
}

// Generation of lints.md

const LINTS_INTRODUCTION: &str = "\
# Lints

<!-- Generated from the lints by tests/it/repository/docs.rs. Do not edit. -->

Lints find mistakes in definitions that are otherwise valid. `check` runs all lints. `plan` and `apply` stop if a lint with level
`error` finds something. `lints NAME` prints the description of a lint in the terminal.

If a finding is intended, [allow the lint](definitions.md#allow-a-lint) with a reason. `check --deny-warnings` treats warnings as
errors. You can also [write your own lint](custom-kinds.md#write-your-own-lint).
";

/// Title of each group of lints, and the source files that define the group's lints. A lint from an unlisted file
/// belongs to "Mesos" if the file is in the role library, and to "General" otherwise.
const LINT_GROUPS: [(&str, &[&str]); 6] = [
    ("General", &[]),
    ("ZooKeeper", &["ensembles", "zk_addresses", "zookeeper"]),
    ("Mesos", &[]),
    ("Marathon", &["marathon"]),
    ("HAProxy", &["bridge", "haproxy", "served"]),
    ("Docker", &["docker", "matrix"]),
];

fn generate_lints_page() -> String {
    let groups = lints_by_group();
    let mut page = String::from(LINTS_INTRODUCTION);
    for (group, lints) in &groups {
        write!(page, "\n## {group}\n\n| lint | level | summary |\n|---|---|---|\n").unwrap();
        for Lint {
            name, level, summary, ..
        } in lints
        {
            writeln!(page, "| [`{name}`](#{name}) | {level} | {summary} |").unwrap();
        }
        for lint in lints {
            write!(page, "\n### {}\n\n{}\n", lint.name, lint.page.trim_end()).unwrap();
        }
    }
    page
}

fn lints_by_group() -> Vec<(&'static str, Vec<&'static Lint>)> {
    let mut sources = Vec::new();
    read_sources(&repository().join("mesos-iac"), &mut sources);
    let mut groups = LINT_GROUPS.map(|(group, _)| (group, Vec::new()));
    for lint in lint::all() {
        assert!(
            !lint.summary.is_empty() && !lint.page.trim().is_empty(),
            "{} has no page",
            lint.name
        );
        let definitions = [format!("name: \"{}\"", lint.name), format!(" \"{}\": ", lint.name)];
        let defined = sources
            .iter()
            .find(|(_, text)| definitions.iter().any(|definition| text.contains(definition)));
        // Skip lints that are not defined in the directory `mesos-iac`. They come from crates that are used only by
        // tests.
        if let Some((path, _)) = defined {
            groups[lint_group_index(path)].1.push(lint);
        }
    }
    groups.into()
}

fn lint_group_index(source: &Path) -> usize {
    let stem = source.file_stem().unwrap().to_str().unwrap();
    let listed = LINT_GROUPS.iter().position(|(_, files)| files.contains(&stem));
    let is_in_role_library = source.components().any(|part| part.as_os_str() == "roles");
    listed.unwrap_or(if is_in_role_library { 2 } else { 0 })
}

fn read_sources(directory: &Path, sources: &mut Vec<(PathBuf, String)>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            sources.push((path, text));
        }
    }
}

// Checks of the hand-written pages

/// Returns the README and all pages of the manual.
fn read_readme_and_manual() -> Vec<(PathBuf, String)> {
    let mut paths = vec![repository().join("README.md")];
    let manual = fs::read_dir(repository().join("docs")).unwrap();
    paths.extend(manual.map(|entry| entry.unwrap().path()));
    paths
        .into_iter()
        .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
        .collect()
}

#[test]
fn link_targets_exist() {
    let mut broken = Vec::new();
    for (path, text) in read_readme_and_manual() {
        for target in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if target.contains("://") {
                continue;
            }
            let (file, heading) = target.split_once('#').unwrap_or((target, ""));
            let linked = match file {
                "" => path.clone(),
                _ => path.parent().unwrap().join(file),
            };
            let exists = match heading {
                "" => linked.exists(),
                _ => fs::read_to_string(&linked).is_ok_and(|text| anchors(&text).contains(heading)),
            };
            if !exists {
                broken.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

/// Returns the anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut is_code = false;
    let headings = page.lines().filter(|line| {
        is_code ^= line.starts_with("```");
        !is_code && line.starts_with('#')
    });
    let anchor = |heading: &str| -> String {
        let kept = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = kept
            .chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        kept.map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    headings.map(anchor).collect()
}

/// Runs each `my-cluster` command that the pages quote, and compares the real output with the quoted output. The
/// example `stacki_mesos` serves as the program. `INSTA_UPDATE=always` updates the pages instead.
#[test]
fn quoted_output_is_current() {
    const QUOTE_START: &str = "```text\n$ my-cluster ";
    let lab = Lab::new("stacki_mesos");
    for (path, text) in read_readme_and_manual() {
        let mut updated = text.clone();
        for quote in text
            .split(QUOTE_START)
            .skip(1)
            .filter_map(|rest| rest.split("```").next())
        {
            let (command, _) = quote.split_once('\n').unwrap();
            let arguments: Vec<&str> = command.split(' ').map(|word| word.trim_matches('\'')).collect();
            let output = lab.run(&arguments).expect(0).stdout;
            updated = updated.replace(quote, &format!("{command}\n{output}"));
        }
        if updated != text {
            assert!(
                should_update_pages(),
                "{}: outdated output; update it with `{UPDATE_COMMAND}`",
                path.display()
            );
            fs::write(path, updated).unwrap();
        }
    }
}

/// Rustdoc does not compile `rust,ignore` examples, so each one must be a copy of code that is compiled in
/// `tests/third-party`. `resources.md` is exempt, because its examples come from doc comments.
#[test]
fn ignored_examples_are_compiled_elsewhere() {
    let mut sources = Vec::new();
    read_sources(&repository().join("tests/third-party"), &mut sources);
    for (path, text) in read_readme_and_manual()
        .into_iter()
        .filter(|(path, _)| !path.ends_with("resources.md"))
    {
        for example in text
            .split("```rust,ignore\n")
            .skip(1)
            .filter_map(|rest| rest.split("```").next())
        {
            let is_compiled = sources.iter().any(|(_, source)| source.contains(example));
            assert!(is_compiled, "{}: no source contains\n{example}", path.display());
        }
    }
}

//! Checks repository rules that the compiler does not enforce. Modules must not import from a higher layer, every test
//! file must be compiled, and the top-level directory must have no stray files.

use crate::support::repository;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Layer of each module of the engine. A module may import only modules with the same or a lower number. For example,
/// `agent` may use `converge`, but `converge` may not use `agent`.
const LAYERS: [(&str, u8); 40] = [
    ("workers", 0),
    ("words", 0),
    ("atomic_file", 0),
    ("collect", 0),
    ("sort", 0),
    ("file_access", 0),
    ("code", 0),
    ("damaged_input", 0),
    ("file_lock", 0),
    ("http", 0),
    ("network", 0),
    ("os", 0),
    ("random", 0),
    ("text", 0),
    ("model", 10),
    ("kinds", 10),
    ("mirror", 15),
    ("compile", 20),
    ("import", 20),
    ("secret_stores", 20),
    ("lint", 20),
    ("plan", 20),
    ("describe", 21),
    ("system", 30),
    ("state", 30),
    ("transport", 30),
    ("lab", 30),
    ("survey", 31),
    ("converge", 31),
    ("host_import", 32),
    ("agent", 32),
    ("coordinator", 33),
    ("compare", 34),
    ("fleet", 34),
    ("machines", 36),
    ("pull", 37),
    ("agent_main", 40),
    ("report", 40),
    ("cli", 40),
    ("testing", 40),
];

const ENGINE_SOURCES: &str = "mesos-iac/core/src";

pub(crate) fn rust_files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            if path
                .file_name()
                .is_some_and(|name| name != "target" && !path.ends_with("tests/ui/cases"))
            {
                found.extend(rust_files(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found.sort();
    found
}

fn layer_of(module: &str) -> u8 {
    let known: BTreeMap<&str, u8> = LAYERS.into_iter().collect();
    *known
        .get(module)
        .unwrap_or_else(|| panic!("the module `{module}` has no layer: add it to `LAYERS`"))
}

/// Returns the source code up to its unit tests. Unit tests are excluded because they may import any module.
fn without_tests(text: &str) -> &str {
    text.split("#[cfg(test)]\nmod tests").next().unwrap_or(text)
}

#[test]
fn engine_imports_no_higher_layer() {
    let source = repository().join(ENGINE_SOURCES);
    let mut violations = Vec::new();
    for file in rust_files(&source) {
        let relative = file.strip_prefix(&source).unwrap();
        let first = relative.components().next().unwrap().as_os_str().to_str().unwrap();
        let module = first.trim_end_matches(".rs");
        if module == "lib" {
            continue;
        }
        let text = fs::read_to_string(&file).unwrap();
        let code = without_tests(&text)
            .lines()
            .enumerate()
            .filter(|(_, line)| !line.trim_start().starts_with("//") && !line.contains("$crate::"));
        for (index, line) in code {
            for part in line.split("crate::").skip(1) {
                let target: String = part.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
                if LAYERS.iter().any(|(name, _)| *name == target) && layer_of(&target) > layer_of(module) {
                    violations.push(format!("{}:{}: {line}", relative.display(), index + 1));
                }
            }
        }
    }
    assert!(
        violations.is_empty(),
        "imports of a higher layer:\n{}",
        violations.join("\n")
    );
}

#[test]
fn every_engine_module_has_a_layer() {
    for entry in fs::read_dir(repository().join(ENGINE_SOURCES)).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let module = name.trim_end_matches(".rs");
        if module != "lib" {
            layer_of(module);
        }
    }
}

/// Kinds that the engine may name. The others use the traits in `model/hooks.rs`.
const BASE_KINDS: [&str; 8] = [
    "File",
    "Directory",
    "Symlink",
    "Edit",
    "Package",
    "Service",
    "Command",
    "Reboot",
];

/// Modules that may name any kind, because they define kinds, declare resources, or check what they mean. The
/// released format of snapshots also treats users and groups specially.
const MODULES_WITH_KINDS: [&str; 7] = [
    "host_import",
    "kinds",
    "lib",
    "lint",
    "mirror",
    "survey",
    "testing/snapshot",
];

/// Files outside those modules that name a kind. They deliver the files of a mirror, which a catalog holds only as
/// digests.
const EXCEPTIONS: [&str; 3] = [
    "fleet/mirrors.rs: MirrorPackages",
    "pull/publisher/bundles.rs: MirrorPackages",
    "pull/publisher/groups.rs: MirrorPackages",
];

/// Returns the type and the name of each built-in kind that is not a base kind. The entries that `model` defines, such
/// as anchors, are parts of the graph itself and do not count.
fn other_kinds() -> Vec<(String, String)> {
    let source = repository().join(ENGINE_SOURCES);
    let mut files = rust_files(&source);
    files.retain(|file| !file.starts_with(source.join("model")));
    let text: String = files.iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    let kinds = text.split("\n#[resource(kind = \"").skip(1).map(|rest| {
        let declaration = rest.split_once(" struct ").unwrap().1;
        let (name, type_name) = (rest.split('"').next().unwrap(), declaration.split(' ').next().unwrap());
        (type_name.to_owned(), name.to_owned())
    });
    kinds
        .filter(|(type_name, _)| !BASE_KINDS.contains(&type_name.as_str()))
        .collect()
}

/// Returns the kinds that source code imports, or names in a string.
fn find_kinds<'k>(source: &str, kinds: &'k [(String, String)]) -> Vec<&'k str> {
    let lines = without_tests(source)
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let code = lines.collect::<Vec<_>>().join("\n");
    // The root of the crate exports the kinds too.
    let paths = code.split("crate::").skip(1).filter_map(|rest| {
        let rest = rest
            .strip_prefix("kinds::")
            .or_else(|| rest.strip_prefix("mirror::"))
            .or_else(|| rest.strip_prefix("prelude::"))
            .unwrap_or(rest);
        match rest.starts_with('{') {
            true => rest.split(';').next(),
            false => rest.split(|c: char| !c.is_alphanumeric() && !"_*".contains(c)).next(),
        }
    });
    let words: Vec<&str> = paths
        .flat_map(|path| path.split(['{', '}', ',', ' ', ':', '\n']))
        .collect();
    let is_named = |(type_name, name): &&(String, String)| {
        words.contains(&type_name.as_str()) || words.contains(&"*") || code.contains(&format!("\"{name}\""))
    };
    kinds
        .iter()
        .filter(is_named)
        .map(|(type_name, _)| type_name.as_str())
        .collect()
}

#[test]
fn engine_names_only_base_kinds() {
    let (source, kinds) = (repository().join(ENGINE_SOURCES), other_kinds());
    let mut violations = Vec::new();
    for file in rust_files(&source) {
        let relative = file.strip_prefix(&source).unwrap();
        if !MODULES_WITH_KINDS
            .iter()
            .any(|module| relative.with_extension("").starts_with(module))
        {
            let text = fs::read_to_string(&file).unwrap();
            violations.extend(
                find_kinds(&text, &kinds)
                    .iter()
                    .map(|kind| format!("{}: {kind}", relative.display())),
            );
        }
    }
    assert_eq!(violations, EXCEPTIONS, "use the traits in model/hooks.rs instead");
}

#[test]
fn every_way_to_name_a_kind_is_found() {
    let kinds = other_kinds();
    for source in [
        "use crate::kinds::Swap;",
        "use crate::kinds::{\n    File, Swap,\n};",
        "use crate::kinds::*;",
        "use crate::{kinds::Swap, model};",
        "entry.as_kind::<crate::Swap>()",
        "id.kind == \"core.swap\"",
    ] {
        assert!(find_kinds(source, &kinds).contains(&"Swap"), "{source}");
    }
    assert_eq!(
        find_kinds("use crate::mirror::MirrorPackages;", &kinds),
        ["MirrorPackages"]
    );
    assert_eq!(
        find_kinds("use crate::kinds::File; Effect::User(name)", &kinds),
        [""; 0]
    );
}

/// The engine must not mention Mesos software. Public names are exempt if they were released before the engine became a
/// separate crate.
#[test]
fn engine_does_not_mention_mesos_software() {
    const RELEASED_NAMES: [&str; 6] = [
        "MesosMaster",
        "MesosAgent",
        "ZooKeeperPassword",
        "HaProxyWord",
        "ZooKeeper {",
        "a ZooKeeper URL",
    ];
    let source = repository().join(ENGINE_SOURCES);
    let mut violations = Vec::new();
    for file in rust_files(&source) {
        let text = fs::read_to_string(&file).unwrap();
        for (index, line) in without_tests(&text).lines().enumerate() {
            let code = line.split("//").next().unwrap();
            let code = RELEASED_NAMES
                .iter()
                .fold(code.to_owned(), |code, name| code.replace(name, ""));
            if ["Marathon", "Chronos", "ZooKeeper", "HaProxy", "mesos_master"]
                .iter()
                .any(|name| code.contains(name))
            {
                let path = file.strip_prefix(&source).unwrap().display();
                violations.push(format!("{path}:{}: {line}", index + 1));
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

#[test]
fn words_module_imports_only_std_and_serde() {
    for file in rust_files(&repository().join("mesos-iac/core/src/words")) {
        let text = fs::read_to_string(&file).unwrap();
        let text = text.split("#[cfg(test)]").next().unwrap();
        for line in text
            .lines()
            .filter(|line| line.starts_with("use ") || line.starts_with("pub use "))
        {
            let from = line.trim_start_matches("pub ").trim_start_matches("use ");
            let allowed = ["std::", "serde::", "super::", "crate::words"];
            let is_root = file.ends_with("mod.rs");
            assert!(
                is_root || allowed.iter().any(|prefix| from.starts_with(prefix)),
                "{}: {line}",
                file.display()
            );
        }
    }
}

#[test]
fn every_test_file_is_compiled() {
    let tests = repository().join("tests/it");
    let roots = ["main.rs", "duplicates/main.rs", "pull/main.rs"].map(|root| tests.join(root));
    for file in rust_files(&tests).into_iter().filter(|file| !roots.contains(file)) {
        let (mut directory, mut module) = (file.parent().unwrap(), file.file_stem().unwrap());
        if module == "mod" {
            (directory, module) = (directory.parent().unwrap(), directory.file_name().unwrap());
        }
        let parent = roots.iter().find(|root| root.parent() == Some(directory)).cloned();
        let parent = parent.unwrap_or_else(|| directory.join("mod.rs"));
        let module = module.to_str().unwrap();
        assert!(
            fs::read_to_string(&parent).unwrap().contains(&format!("mod {module};")),
            "the module {module} is not declared in {}",
            parent.display()
        );
    }
}

#[test]
fn top_level_has_only_known_files() {
    const ALLOWED_ENTRIES: [&str; 24] = [
        ".cargo",
        ".ci",
        ".config",
        ".git",
        ".gitattributes",
        ".github",
        ".gitignore",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "Cargo.lock",
        "Cargo.toml",
        "LICENSE-APACHE",
        "LICENSE-MIT",
        "README.md",
        "clippy.toml",
        "deny.toml",
        "docs",
        "examples",
        "mesos-iac",
        "mesos-iac-macros",
        "rustfmt.toml",
        "snapshots",
        "target",
        "tests",
    ];
    for entry in fs::read_dir(repository()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(
            ALLOWED_ENTRIES.contains(&name.as_str()),
            "unexpected `{name}` at the top level"
        );
    }
}

#[test]
fn only_the_module_os_asks_for_the_system() {
    let mut files = rust_files(&repository().join("mesos-iac"));
    files.retain(|file| !file.starts_with(repository().join(ENGINE_SOURCES).join("os")));
    files.retain(|file| {
        let text = fs::read_to_string(file).unwrap();
        // The bridge runs only on hosts.
        let flushes = [".sync_all()", ".sync_data()"]
            .into_iter()
            .filter(|_| !file.ends_with("bridge/state.rs"));
        flushes
            .chain(["target_os", "os::linux"])
            .any(|word| without_tests(&text).contains(word))
    });
    assert_eq!(files, [] as [PathBuf; 0], "move the call to the module `os`");
}

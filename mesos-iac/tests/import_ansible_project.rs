//! Tests the files and the output of `mesos-iac import ansible --into`. `tests/new-project.sh` in the repository builds
//! such a project.
#![cfg(test)]

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::process::Command;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/imported/ansible-project");
const PLAYBOOK: (&str, &str) = ("site.yml", "- { hosts: all, roles: [app] }");
const INVENTORY: (&str, &str) = ("hosts", "[web]\nweb-[1:3]\n[db]\ndb-1\n");
const TASKS: (&str, &str) = ("roles/app/tasks/main.yml", "- ping:");

/// A directory with the Ansible project `old`, and after an import the project `shop`.
struct Place(tempfile::TempDir);

impl Place {
    fn new(files: &[(&str, &str)]) -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        fs::create_dir(place.path("old")).unwrap();
        for (name, text) in files {
            let path = place.path("old").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    #[track_caller]
    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path("shop").join(name)).unwrap()
    }

    #[track_caller]
    fn run(&self, code: i32, arguments: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_mesos-iac"));
        command.args(["import", "ansible"]).args(arguments);
        let output = command.current_dir(self.0.path()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(!text.contains("error of `check`"), "{text}");
        text.replace(
            "warning: cannot format the code; install rustfmt, and run `cargo fmt`\n",
            "",
        )
    }

    #[track_caller]
    fn import(&self, code: i32, options: &[&str]) -> String {
        self.run(code, &[&["old", "--into", "shop"], options].concat())
    }
}

/// Asserts that the text has the parts in this order. Ignores white space and the braces of closures, which rustfmt
/// chooses.
#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let squeeze = |text: &str| {
        text.split_whitespace()
            .collect::<String>()
            .replace("|{", "|")
            .replace(")})", "))")
    };
    let mut rest = &*squeeze(text);
    for part in parts {
        let found = rest.split_once(&squeeze(part));
        rest = found.unwrap_or_else(|| panic!("missing `{part}` in:\n{text}")).1;
    }
}

#[test]
fn manual_quotes_the_real_output() {
    let place = Place::new(&[]);
    let options = "--into shop --registry own --inventory hosts/staging --inventory hosts/production --extra-vars env={inventory}";
    let output = place.run(3, &[FIXTURE].into_iter().chain(options.split(' ')).collect::<Vec<_>>());
    let page = include_str!("../../docs/start/ansible-projects.md");
    assert!(page.contains(&output), "{output}");
    for (file, start) in [
        ("src/main.rs", "// site.yml"),
        ("src/roles/nginx.rs", "// roles/nginx/tasks"),
    ] {
        let quote = page
            .split("```")
            .find(|block| block.starts_with(&format!("text\n{start}")));
        assert_has(&place.read(file), &[&quote.unwrap()["text".len()..]]);
    }
    for path in [
        "hosts/staging",
        "group_vars/all.yml",
        "vendor/common/defaults/main.yml",
        "roles/nginx/templates/site.conf.j2",
    ] {
        assert_eq!(
            place.read(path),
            fs::read_to_string(format!("{FIXTURE}/{path}")).unwrap()
        );
    }
    assert_eq!(place.read("playbook_vars/site-6.yml"), "nginx_port: 8080\n");
    assert_has(
        &place.read("src/snapshots/shop__tests__production.snap"),
        &["cluster shop-production", "role common", "role nginx  on web-[1-2]"],
    );
}

#[test]
fn modules_get_the_kinds_of_the_manual() {
    let page = include_str!("../../docs/start/from-ansible.md");
    let spans = |text: &'static str| text.split('`').skip(1).step_by(2);
    let mut rows = Vec::new();
    for row in page
        .split("## Modules")
        .nth(1)
        .unwrap()
        .lines()
        .filter(|line| line.starts_with("| `"))
    {
        let (modules, kinds) = row.split_once(" | ").unwrap();
        rows.extend(
            spans(modules)
                .filter(|name| !name.contains('*'))
                .map(|module| (module, kinds)),
        );
    }
    assert!(rows.len() > 60);
    let tasks = rows
        .iter()
        .map(|(module, _)| format!("- {module}:"))
        .collect::<Vec<_>>()
        .join("\n");
    let place = Place::new(&[PLAYBOOK, INVENTORY, (TASKS.0, &tasks)]);
    place.import(0, &[]);
    let role = place.read("src/roles/app.rs");
    for (module, kinds) in rows {
        let rest = role.split(&format!("module: {module}; kind: ")).nth(1).unwrap();
        let kind = rest.split([',', ';', '\n']).next().unwrap();
        assert!(
            kinds.contains(&format!("`{kind}`")) || kind.starts_with(module),
            "{module}: {kind}"
        );
    }
}

#[test]
fn tasks_are_listed_once_and_in_order() {
    let main = "- block:\n  - { name: first, include_tasks: { file: sub/a.yml }, when: [a, b or c] }\n  rescue:\n  \
        - { name: second, action: shell echo }\n- include_tasks: '{{ os }}.yml'\n- include_vars: extra.yml\n\
        - { import_role: { name: other }, vars: { x: 1 } }\n\
        - { user: {}, with_items: [{ name: anna, password: hunter2 }] }";
    let place = Place::new(&[
        PLAYBOOK,
        INVENTORY,
        (TASKS.0, main),
        (
            "roles/app/tasks/sub/a.yml",
            "- { acme.cloud.user: {} }\n- import_tasks: a.yml",
        ),
        (
            "roles/app/tasks/debian.yml",
            "- { template: { src: '{{ a }}' }, loop: [], loop_control: { loop_var: site } }",
        ),
        ("roles/app/vars/extra.yml", "x: 2"),
        ("roles/other/meta/main.yml", "dependencies: [app]"),
    ]);
    assert_has(&place.import(3, &[]), &["roles/app/tasks/main.yml:5: {{ os }}.yml"]);
    let role = place.read("src/roles/app.rs");
    assert_has(
        &role,
        &[
            "main.yml:2: first",
            "when: (a) and (b or c)",
            "sub/a.yml:1",
            "module: acme.cloud.user; kind: none",
            "listed above",
            "rescue",
            "module: shell; kind: command",
            "import_role: other",
            "with_items: [{name: \"anna\"",
            "debian.yml, which no task",
            "lookup('template', src) }}\", .., src = src, site = item)",
        ],
    );
    assert!(!role.contains("hunter2"));
    assert_has(
        &role,
        &[
            "Step::include_vars(\"roles/app/vars/extra.yml\")",
            "super::other::step()",
            ".vars(",
        ],
    );
}

#[test]
fn names_and_texts_never_become_code() {
    let tasks = "- { name: \"a\\nfn evil() {}\\r\\u202e @X@ */\", ping: }";
    let names = [
        "type",
        "Self",
        "mod",
        "a-b",
        "a_b",
        "a.b",
        "3proxy",
        "result",
        "é",
        "x\"); evil(\"",
    ];
    let paths = names.map(|name| format!("roles/{name}/tasks/main.yml"));
    let defaults = format!("roles/{}/defaults/main.yml", names[9]);
    let playbook = format!("- {{ name: \"a\\nevil()\", hosts: all, roles: {names:?} }}");
    let mut files = vec![INVENTORY, ("site.yml", &playbook), (&defaults, "a: 1")];
    files.extend(paths.iter().map(|path| (path.as_str(), tasks)));
    let place = Place::new(&files);
    place.import(0, &[]);
    let modules = place.read("src/roles/mod.rs");
    let mut modules = modules
        .lines()
        .filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'))
        .collect::<Vec<_>>();
    modules.sort_unstable();
    assert_eq!(
        modules.join(" "),
        "a_b a_b2 a_b3 imported imported_3proxy mod_role result self_role type_role x_evil"
    );
    assert_has(
        &place.read("src/roles/result.rs"),
        &["struct ResultRole", "main.yml:1: a fn evil() {} \\u{202e} @X@ */"],
    );
    assert_has(&place.read("src/main.rs"), &["site.yml:1: a evil()"]);
    assert_has(&place.read("src/roles/x_evil.rs"), &[r#""roles/x\"); evil(\"""#]);
}

#[test]
fn secrets_links_and_odd_files_are_not_copied() {
    let key = format!(
        "-----BEGIN OPENSSH PRIVATE KEY-----\n{}\n-----END OPENSSH PRIVATE KEY-----\n",
        "A".repeat(64)
    );
    let json_key = serde_json::json!({ "private_key": key }).to_string();
    let vault = "$ANSIBLE_VAULT;1.1;AES256\n3030\n";
    let skipped =
        ["deploy", "account.json", ".vault_pass", "word", "a\nb"].map(|name| format!("roles/app/files/{name}"));
    let place = Place::new(&[
        INVENTORY,
        TASKS,
        (
            "site.yml",
            "- { hosts: all, roles: [app], vars_files: [build.rs, ../outside] }",
        ),
        ("build.rs", "a: 1"),
        ("../outside", "a: 1"),
        (
            "ansible.cfg",
            "[defaults]\nvault_password_file = ./roles/app/files/word",
        ),
        ("group_vars/all/vault.yml", vault),
        ("roles/app/files/run", "true"),
        ("roles/app/templates/key.j2", "-----BEGIN PRIVATE KEY-----\n{{ key }}\n"),
        (&skipped[0], &key),
        (&skipped[1], &json_key),
        (&skipped[2], "hunter2"),
        (&skipped[3], "hunter2"),
        (&skipped[4], ""),
    ]);
    let files = place.path("old/roles/app/files");
    for (name, target) in [
        ("out", "../../../../outside"),
        ("loop", ".."),
        ("broken", "x"),
        ("alias", "word"),
        ("same", "run"),
    ] {
        symlink(target, files.join(name)).unwrap();
    }
    fs::File::create(files.join("huge")).unwrap().set_len(65 << 20).unwrap();
    fs::set_permissions(files.join("run"), fs::Permissions::from_mode(0o4700)).unwrap();
    let output = place.import(3, &[]);
    for name in [
        "deploy",
        "account.json",
        ".vault_pass",
        "word",
        "a\\u{a}b",
        "out",
        "loop",
        "broken",
        "alias",
        "huge",
    ] {
        assert_has(&output, &[&format!("roles/app/files/{name}")]);
    }
    let copies = place
        .path("shop/roles/app/files")
        .read_dir()
        .unwrap()
        .map(Result::unwrap);
    let mut copies = copies
        .map(|file| (file.file_name(), file.metadata().unwrap().permissions().mode()))
        .collect::<Vec<_>>();
    copies.sort();
    assert_eq!(copies, [("run".into(), 0o100_700), ("same".into(), 0o100_700)]);
    assert!(!place.path("shop/build.rs").exists() && place.path("shop/roles/app/templates/key.j2").exists());
    assert_eq!(place.read("group_vars/all/vault.yml"), vault);
    assert_has(
        &place.read("src/main.rs"),
        &["ignore_encrypted_files", "read_encrypted"],
    );
}

#[test]
fn patterns_select_the_hosts_of_ansible() {
    for (pattern, code, expected) in [
        ("[web, db]", 0, "web:db"),
        ("'*:!db'", 0, "all:!db"),
        ("'web[0]'", 0, "web-1"),
        ("'web[1:]:!web-3'", 0, "web-2"),
        ("'~(db|x)-\\d'", 0, "db-1"),
        ("'w*:&web-2'", 0, "web-2"),
        ("'web:cache'", 3, "web"),
        ("\"{{ target | default('db') }}\"", 0, "db"),
        ("'{{ tier }}'", 0, "web"),
    ] {
        let place = Place::new(&[
            INVENTORY,
            TASKS,
            ("site.yml", &format!("- {{ hosts: {pattern}, roles: [app] }}")),
        ]);
        place.import(code, &["--extra-vars", "tier=web"]);
        assert_has(&place.read("src/main.rs"), &[&format!("let hosts = {expected:?};")]);
    }
    for pattern in ["'web:&cache'", "'{{ target }}'", "localhost"] {
        let place = Place::new(&[
            INVENTORY,
            TASKS,
            ("site.yml", &format!("- {{ hosts: {pattern}, roles: [app] }}")),
        ]);
        assert_has(&place.import(3, &[]), &["no play gives this role to a host"]);
    }
}

#[test]
fn parameters_never_change_another_role() {
    let playbook = "- hosts: web\n  vars: { mode: '0644', raw: !unsafe '{{ a }}', 'on': [1.10, ~, {80: a, '81': b}], token: !vault x }\n  roles:\n  \
        - { role: app, port: 81, size: 1, own: 1 }\n  - { role: app, size: 2, own: 1 }\n  - other";
    let place = Place::new(&[
        INVENTORY,
        TASKS,
        ("site.yml", playbook),
        ("roles/other/defaults/main.yml", "port: 80"),
    ]);
    assert_has(
        &place.import(3, &[]),
        &["undecided:", "site.yml:2: `token` has an encrypted value"],
    );
    assert_eq!(
        place.read("playbook_vars/site-2.yml"),
        "mode: \"0644\"\nraw: !unsafe \"{{ a }}\"\n\"on\": [1.10, null, {80: \"a\", \"81\": \"b\"}]\n"
    );
    assert_eq!(place.read("playbook_vars/site-4.yml"), "port: 81\nsize: 1\nown: 1\n");
    assert_has(
        &place.read("src/main.rs"),
        &[
            "app::step().parameters(\"playbook_vars/site-4.yml\")",
            "site-5.yml",
            "other::step(),",
        ],
    );
}

#[test]
fn unconverted_decisions_stop_check() {
    for (file, expected) in [
        (
            ("ansible.cfg", "[defaults]\nhash_behaviour = merge"),
            "ansible.cfg:2: `hash_behaviour`",
        ),
        ((TASKS.0, "- group_by: key=os_{{ os }}"), "`group_by` is not converted"),
        ((TASKS.0, "- include_vars: { dir: all }"), "`dir` of `include_vars`"),
        (
            (TASKS.0, "- include_vars: '{{ inventory_dir }}/a.yml'"),
            "no file of variables",
        ),
        (
            (TASKS.0, "- { include_role: { name: other }, loop: [1] }"),
            "`loop` is not converted",
        ),
        (
            (
                TASKS.0,
                "- { ping: , register: up }\n- { import_role: { name: other }, when: up.ok }",
            ),
            "only a run of Ansible knows `up`",
        ),
        (
            (
                "site.yml",
                "- { hosts: all, roles: [{ role: app, when: ansible_os_family == 'Debian' }] }",
            ),
            "facts --save",
        ),
        (("site.yml", "- { hosts: '{{ env }}', roles: [app] }"), "--extra-vars"),
    ] {
        let place = Place::new(&[PLAYBOOK, INVENTORY, TASKS, ("roles/other/tasks/main.yml", ""), file]);
        let output = place.import(3, &[]);

        assert_has(&output, &["undecided: `check` fails", expected]);
        assert!(!output.contains("steps.rs"), "{output}");
    }
}

#[test]
fn template_call_is_complete_or_missing() {
    let tasks = "- { template: { src: a.j2, dest: /1 } }\n- set_fact: { tls: true }\n\
        - { template: { src: a.j2, dest: /2 }, vars: { port: 81 } }\n- template: { src: a.j2, dest: /3, lstrip_blocks: true }\n\
        - template: { src: a.j2, dest: /4 }";
    let place = Place::new(&[
        PLAYBOOK,
        INVENTORY,
        (TASKS.0, tasks),
        ("roles/app/templates/a.j2", "{% if tls %}{{ port }}{% endif %}"),
    ]);
    place.import(0, &[]);

    let role = place.read("src/roles/app.rs");
    assert_has(
        &role,
        &[
            "sets `tls` later",
            "sets: tls",
            "vars: {port: 81}",
            "#jinja2",
            "write: file(\"/4\")",
        ],
    );
    assert_eq!(role.matches("write:").count(), 1);
}

#[test]
fn later_fact_withholds_call_through_any_variable() {
    let tasks = "- template: { src: a.j2, dest: /1 }\n- template: { src: b.j2, dest: /2 }\n- set_fact: { tls: true }";
    for source in [
        (
            "site.yml",
            "- { hosts: all, vars: { scheme: '{{ tls }}' }, roles: [app] }",
        ),
        (
            "site.yml",
            "- { hosts: all, roles: [{ role: app, scheme: '{{ tls }}' }] }",
        ),
        ("host_vars/web-1.yml", "scheme: ['{{ tls }}']"),
        ("hosts", "[web]\nweb-1 port=1 scheme='{{ tls }}'"),
    ] {
        let place = Place::new(&[
            PLAYBOOK,
            INVENTORY,
            (TASKS.0, tasks),
            ("roles/app/defaults/main.yml", "url: '{{ scheme }}'"),
            ("roles/app/templates/a.j2", "{{ url }}"),
            ("roles/app/templates/b.j2", "{{ inventory_hostname }}"),
            source,
        ]);
        place.import(0, &[]);

        assert_has(
            &place.read("src/roles/app.rs"),
            &["sets `tls` later", "write: file(\"/2\")"],
        );
    }
}

#[test]
fn roles_of_rescue_and_handlers_need_a_decision() {
    let playbook = "- { hosts: all, roles: [app, { role: spare, when: has_failed | default(false) }] }";
    for (tasks, reason) in [
        (
            (
                TASKS.0,
                "- { block: [ping: {}], rescue: [include_role: { name: spare }] }",
            ),
            "after a failure",
        ),
        (
            (
                TASKS.0,
                "- { block: [ping: {}], rescue: [set_fact: { has_failed: true }] }",
            ),
            "after a failure",
        ),
        (
            ("roles/app/handlers/main.yml", "- set_fact: { has_failed: true }"),
            "after a change",
        ),
    ] {
        let place = Place::new(&[
            (PLAYBOOK.0, playbook),
            INVENTORY,
            TASKS,
            ("roles/spare/tasks/main.yml", TASKS.1),
            tasks,
        ]);

        assert_has(&place.import(3, &[]), &["undecided: `check` fails", reason]);
    }
}

#[test]
fn tasks_name_what_their_kinds_leave_behind() {
    let tasks = "- cron: { name: a, job: b }\n- user: { name: a }\n- blockinfile: { path: /a, block: b }\n- { template: { src: a, dest: /b, force: false }, become: no }";
    let place = Place::new(&[PLAYBOOK, INVENTORY, (TASKS.0, tasks)]);
    place.import(0, &[]);

    assert_has(
        &place.read("src/roles/app.rs"),
        &[
            "would run twice",
            ".create_home()",
            ".markers(",
            "resources run as root",
            ")).only_if_missing()",
        ],
    );
}

#[test]
fn several_candidates_need_an_option() {
    let place = Place::new(&[
        TASKS,
        ("up.yml", PLAYBOOK.1),
        ("ops/reset.yml", PLAYBOOK.1),
        ("lists/live.ini", INVENTORY.1),
        ("lists/test", "t"),
        ("VERSION", "1"),
    ]);
    assert_has(&place.import(1, &[]), &["ops/reset.yml, up.yml", "--playbook"]);
    assert_has(
        &place.import(1, &["--playbook", "up.yml"]),
        &["inventory: lists/live.ini, lists/test", "--inventory"],
    );

    let place = Place::new(&[
        PLAYBOOK,
        INVENTORY,
        TASKS,
        ("reset.yml", "- { hosts: all, tasks: [ping: ] }"),
    ]);
    assert_has(&place.import(3, &[]), &["this playbook is not imported", "reset.yml"]);
    assert!(!place.read("src/main.rs").contains("reset"));
}

#[test]
fn files_that_git_ignored_stay_ignored() {
    for has_repository in [false, true] {
        let place = Place::new(&[
            PLAYBOOK,
            INVENTORY,
            TASKS,
            ("vars/open.yml", "a: 1"),
            ("vars/se[c]rets.yml", "b: 2"),
            (".gitignore", "*rets.yml"),
        ]);
        symlink("se[c]rets.yml", place.path("old/vars/link.yml")).unwrap();
        let git = |directory, arguments: &str| {
            Command::new("git")
                .args(arguments.split(' '))
                .current_dir(place.path(directory))
                .output()
                .unwrap()
                .stdout
        };
        if has_repository {
            git("old", "init");
        }

        assert_has(&place.import(0, &[]), &["which Git still ignores"]);
        git("shop", "init");
        assert_eq!(git("shop", "add --dry-run vars"), b"add 'vars/open.yml'\n");
    }
}

#[test]
fn each_inventory_becomes_a_cluster() {
    let place = Place::new(&[
        (
            "site.yml",
            "- { hosts: db, roles: [app], vars_files: ['{{ env }}.yml'] }",
        ),
        TASKS,
        ("vars/production.yml", "a: 1"),
        (
            "inventories/production/hosts",
            "[db]\ndb-1 ansible_connection=winrm ansible_ssh_common_args=-4",
        ),
        ("inventories/production/group_vars/db.yml", "a: 2"),
        ("inventories/test/hosts", "test-1"),
        ("inventories/cloud/hosts", "#!/bin/sh\ntouch ran"),
    ]);
    assert_has(
        &place.import(1, &["--inventory=inventories/cloud/hosts"]),
        &["cannot run an inventory script"],
    );
    let options = [
        "--inventory=inventories/test/hosts",
        "--inventory=inventories/production/hosts",
        "--extra-vars=env={inventory}",
    ];
    assert_has(
        &place.import(3, &options),
        &["INVENTORY: test, production; the default is test"],
    );
    assert_has(
        &place.read("src/main.rs"),
        &[
            ".without(\"ansible_connection\")",
            "facts-{name}.json",
            "if name == \"production\" { let hosts = \"db\";",
            "\"vars/production.yml\"",
        ],
    );
    assert!(!place.path("ran").exists() && !place.path("shop/ran").exists());
}

#[test]
fn collection_gets_placeholder_hosts() {
    let place = Place::new(&[
        ("galaxy.yml", "{ namespace: acme, name: shop }"),
        (TASKS.0, "- include_role: { name: acme.shop._base }"),
        ("roles/_base/defaults/main.yml", "a: 1"),
    ]);
    let json: serde_json::Value = serde_json::from_str(&place.import(0, &["--format=json", "--registry=own"])).unwrap();
    assert_eq!(json["files"].as_array().unwrap().last().unwrap(), "Cargo.toml");
    assert_has(&place.read("placeholder-hosts.ini"), &["[app] app.invalid"]);
    assert_has(&place.read("src/main.rs"), &["let hosts = \"app\"", "app::step()"]);
    assert_has(&place.read("src/roles/app.rs"), &["base::step().private()"]);
}

#[test]
fn failure_leaves_no_files() {
    let place = Place::new(&[PLAYBOOK, INVENTORY, TASKS, ("bad", "[web\n"), ("../empty/a", "")]);
    for (arguments, message) in [
        ("missing --into shop", "cannot import missing"),
        ("old/hosts --into shop", "name the directory"),
        ("empty --into shop", "no inventory, playbook or role"),
        ("old/roles/app --into shop", "to import one role"),
        ("old --into empty", "not empty"),
        ("old --into shop --inventory bad", "cannot read the inventory: bad:1"),
        ("old --into shop --inventory ../empty", "inside the Ansible project"),
        ("old --into shop --playbook hosts", "invalid playbook"),
        ("old --into shop --extra-vars db_password=hunter2", "Secret::from_env"),
        ("old --playbook site.yml", "--into"),
        ("old --registry own", "--into"),
    ] {
        let output = place.run(1, &arguments.split(' ').collect::<Vec<_>>());
        assert!(output.contains(message) && !output.contains("hunter2"), "{output}");
        assert!(!place.path("shop").exists());
    }
}

#[test]
fn hooks_that_may_include_each_other_stay_small() {
    let tasks = "- set_fact: { a: 1 }\n- { include_tasks: '{{ item }}', loop: '{{ hooks }}' }";
    let paths = ["main", "a", "b", "c", "d", "e"].map(|name| format!("roles/app/tasks/{name}.yml"));
    let mut files = vec![PLAYBOOK, INVENTORY];
    files.extend(paths.iter().map(|path| (path.as_str(), tasks)));

    let place = Place::new(&files);
    assert_has(&place.import(3, &[]), &["undecided:"]);
    assert_eq!(place.read("src/roles/app.rs").matches("Step::set_fact").count(), 6);
}

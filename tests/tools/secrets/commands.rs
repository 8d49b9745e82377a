//! The command `secrets` and hashed passwords. Files have the format of Ansible Vault, which needs no tool.

use super::Project;
use crate::support::assert_snapshot;
use mesos_iac::SecretSource;

const EDIT: &str = "shop secrets edit ansible-vault:s.yml";

pub(super) fn project_with(text: &str) -> Project {
    let project = Project::new();
    project.write("text", text);
    project.sh(&format!("EDITOR='mv text' {EDIT}; cp s.yml before"));
    project
}

#[test]
fn list_shows_hosts_files_and_restarts() {
    let project = Project::new();
    let script = "export WITH_SERVICE=1; shop secrets list; shop secrets list --limit proxy
        shop secrets list age:shop.yaml.age --limit web-2 --format json";
    assert_snapshot("secrets_list", project.sh(script));
    project.fails("shop secrets list age:shop.yaml", "no selected host");
    project.fails("shop secrets list canary", "invalid source");
}

#[test]
fn edit_keeps_links_modes_and_unchanged_files() {
    let project = project_with("a: canary\n");
    project.sh(&format!(
        "EDITOR=true {EDIT}; cmp s.yml before; mv s.yml real; chmod 640 real; ln -s real s.yml"
    ));
    project.script(
        "fake-editor",
        r#"stat -c %a "$1" "$TMPDIR"; cp "$1" "$1~"; echo 'b: 007' >>"$1""#,
    );
    assert_eq!(
        project.sh(&format!("{EDIT}; stat -c %a real")),
        "600\n700\nansible-vault:s.yml: saved\n640\n"
    );
    assert_eq!(project.values("ansible-vault:real", &["#b"]), ["007"]);
}

#[test]
fn rejected_edit_is_kept_encrypted() {
    let project = project_with("a: canary\n");
    for (line, then, message) in [
        ("b: [canary", "", "invalid YAML"),
        ("a: canary", "", "duplicate key"),
        ("b: !canary", "", "unsupported YAML tag"),
        ("b: canary", "exit 3", "the editor failed"),
        ("b: canary", "echo >>s.yml; cp s.yml before", "another program"),
    ] {
        project.script("fake-editor", &format!(r#"echo '{line}' >>"$1"; {then}"#));
        project.fails(EDIT, message);
        project.sh("cmp s.yml before; mv .rejected-* rejected");
        assert_eq!(
            project.values("ansible-vault:rejected", &[""]),
            [format!("a: canary\n{line}")]
        );
    }
    project.fails(&format!("EDITOR='truncate -s 0' {EDIT}"), "empty");
    project.fails(&format!("EDITOR='truncate -s 17M' {EDIT}"), "16 MiB");
    project.fails(&format!("EDITOR= {EDIT}"), "missing editor");
    project.sh("cmp s.yml before");
}

#[test]
fn terminal_user_can_correct_a_rejected_edit() {
    let project = project_with("a: canary\n");
    project.script(
        "fake-editor",
        r#"if grep -q b: "$1"; then echo ' ]'; else echo 'b: [canary'; fi >>"$1""#,
    );
    assert!(
        project
            .sh(&format!("echo y | script -qec '{EDIT}' /dev/null"))
            .contains("edit again?")
    );
    assert_eq!(project.values("ansible-vault:s.yml", &["#b.0"]), ["canary"]);
}

#[test]
fn signals_leave_no_plain_text() {
    let project = project_with("a: canary\n");
    for signal in ["KILL", "HUP", "TERM", "INT"] {
        project.sh("cmp s.yml before");
        // `setsid` gives the program and its editor their own process group.
        project.script(
            "fake-editor",
            &format!(r#"trap '' INT; echo 'b: canary' >>"$1"; kill -{signal} 0"#),
        );
        assert_eq!(project.run(&format!("setsid -w {EDIT}")).status == 0, signal == "INT");
    }
    assert_eq!(project.values("ansible-vault:s.yml", &["#b"]), ["canary"]);
}

#[test]
fn generate_replaces_only_one_value_on_request() {
    let project = project_with("tls.key: canary # note\nmap: {a: canary, b: canary}\nmap.b: canary\n");
    let generate = "shop secrets generate ansible-vault:s.yml";
    assert!(project.sh(&format!("{generate}#tls.key")).ends_with(": kept\n"));
    for (key, message) in [
        ("", "missing key"),
        ("#map", "a map"),
        ("#map.a.x", "parents"),
        ("#map.b", "ambiguous"),
        ("#a..b", "invalid key"),
    ] {
        project.fails(&format!("{generate}{key} --replace"), message);
    }
    project.sh(&format!("cmp s.yml before; {generate}#tls.key --replace --length 50"));
    let values = project.values("ansible-vault:s.yml", &["#tls.key", ""]);
    let rest = values[1].replace(&values[0], "").replace('"', "");
    assert_eq!(
        (values[0].len(), &*rest),
        (50, "tls.key:  # note\nmap: {a: canary, b: canary}\nmap.b: canary")
    );
}

#[test]
fn generate_adds_to_a_map_whose_name_has_dots() {
    let project = project_with("db.example.org:\n  user: canary\n");
    project.sh("shop secrets generate ansible-vault:s.yml#db.example.org.password");
    let text = project.values("ansible-vault:s.yml", &[""]).remove(0);
    assert!(
        text.starts_with("db.example.org:\n  user: canary\n  password: "),
        "{text}"
    );
}

#[test]
fn pointer_keeps_names_with_dots_in_one_piece() {
    let project = project_with("a: {b: canary1}\na.b: canary2\n/a/b: canary3\nlist: [{x/y: canary4}]\n");
    project.sh("shop secrets generate ansible-vault:s.yml#/sites/blog.example.org/password");
    project.sh("cp s.yml before; shop secrets generate ansible-vault:s.yml#/a.b; cmp s.yml before");
    project.fails("shop secrets generate ansible-vault:s.yml#/sites//x", "invalid key");
    project.rejects(
        "",
        "ansible-vault:s.yml#/sites/blog/example/org/password",
        "missing key",
    );
    let keys = [
        "/a.b",
        "/a/b",
        "/list/0/x~1y",
        "/sites/blog.example.org/password",
        "sites.blog.example.org.password",
    ];
    let values = project.values("ansible-vault:s.yml#", &keys);
    assert_eq!(values[..3], ["canary2", "canary3", "canary4"]);
    assert_eq!((values[3].len(), &values[3]), (32, &values[4]));
}

#[test]
fn invalid_files_are_rejected() {
    let project = Project::new();
    project.rejects("echo 'a: canary' >plain;", "ansible-vault:plain#a", "not encrypted");
    project.fails("shop secrets edit ansible-vault:plain", "not encrypted");
    project.rejects(r"printf '\377' >binary;", "ansible-vault:binary#a", "UTF-8");
    project.rejects("", "age:/dev/zero", "16 MiB");
    project.rejects("", "sops:none", "No such file");
    project.rejects("", "sops:bin", "directory");
    project.fails("shop secrets generate env:NAME", "expected a source");
}

#[test]
fn password_hash_is_stable_and_matches_crypt() {
    let source = SecretSource::PasswordHash("admin".into(), Box::new("env:PASSWORD".parse().unwrap()));
    let hash = |password: &str| {
        let values = mesos_iac::fleet::resolve_secrets(&[source.clone()].into(), |_| Some(password.into())).ok()?;
        String::from_utf8(values[&source].expose().to_vec()).ok()
    };
    let project = Project::new();
    for password in ["pä$$: wo$rd", &"x".repeat(511)] {
        let crypt = format!("perl -e 'print crypt(shift, shift)' '{password}' '$6$rounds=100000$tnqeE.rMy9EfFu4z'");
        assert_eq!(hash(password).unwrap(), project.sh(&crypt));
    }
    for invalid in ["", "a\nb", "a\0b", &"x".repeat(512), &hash("a").unwrap()] {
        assert_eq!(hash(invalid), None);
    }
}

#[test]
fn generate_keeps_keys_that_look_like_other_types() {
    let keys = ["0123", "1.10", "yes", "on", "0x1F", "1_000", "12:30", "~"];
    let project = project_with(&keys.map(|key| format!("{key}: canary{key}\n")).concat());
    let sources = keys.map(|key| format!("'ansible-vault:s.yml#{key}'")).join(" ");
    project.sh(&format!("shop secrets generate {sources}"));
    project.fails(
        "shop secrets generate --replace ansible-vault:s.yml#1.1",
        "spell the key",
    );
    project.sh("cmp s.yml before");
    assert_eq!(
        project.values("ansible-vault:s.yml#", &keys),
        keys.map(|key| format!("canary{key}"))
    );
    assert_eq!(project.values("ansible-vault:s.yml#", &["83"]), ["canary0123"]);
}

#[test]
fn generate_writes_into_lists_and_around_blocks() {
    for (old, key, new) in [
        (
            "users:\n- pw: old\n  id: 1\n",
            "users.0.pw",
            "users:\n- pw: NEW\n  id: 1",
        ),
        (
            "users:\n- id: 1\n- id: 2\n",
            "users.0.pw",
            "users:\n- id: 1\n  pw: NEW\n- id: 2",
        ),
        ("- [a, old]\n", "0.1", "- [a, NEW]"),
        (r#"{"a": [{"pw": "old"}]}"#, "a.0.pw", "{a: [{pw: NEW}]}"),
        ("a: |\n  text", "b", "b: NEW\na: |\n  text"),
        ("a: |+\n  text\n\n", "b", "b: NEW\na: |+\n  text\n"),
        ("\u{feff}a: !!binary AAo=\n", "b", "a: !!binary AAo=\nb: NEW"),
    ] {
        let project = project_with(old);
        project.sh(&format!("shop secrets generate --replace ansible-vault:s.yml#{key}"));
        let values = project.values("ansible-vault:s.yml", &[&format!("#{key}"), ""]);
        assert_eq!(
            (values[0].len(), &*values[1].replace(&values[0], "NEW").replace('"', "")),
            (32, new)
        );
    }
}

#[test]
fn edit_keeps_a_map_readable_under_any_name() {
    let project = project_with("a: canary\n");
    project.sh("cp s.yml vault; cp s.yml s.yml.enc; mkdir -p group_vars/all");
    for file in ["vault", "s.yml.enc", "s.yml", "group_vars/all/new"] {
        for text in ["a: [canary", "a:canary"] {
            project.write("text", text);
            project.fails(
                &format!("EDITOR='mv text' shop secrets edit ansible-vault:{file}"),
                "invalid YAML",
            );
        }
    }
    project.sh("cmp vault before");
}

#[test]
#[ignore = "needs root and setfacl"]
fn readers_of_a_changed_file_keep_their_access() {
    let project = project_with("a: canary\n");
    let access = project.sh("chown 1234:2345 s.yml; chmod 640 s.yml; setfacl -m u:3456:r s.yml; getfacl s.yml");
    for command in [
        &format!("EDITOR='sed -i s/a:/b:/' {EDIT}"),
        "shop secrets generate ansible-vault:s.yml#c",
    ] {
        project.sh(command);
        assert_eq!(project.sh("getfacl s.yml"), access);
    }
}

#[test]
#[ignore = "needs Vim"]
fn vim_keeps_no_copy_under_any_name() {
    for editor in ["vim", "linked", "wrapped", "env vim", "\"vim\""] {
        let project = project_with("a: canary\n");
        project.script("wrapped", r#"exec vim "$@""#);
        // The mapping shows that the configuration of the user is loaded.
        project.write(
            ".vimrc",
            "set undofile undodir=~ backup backupdir=~ backupskip=\nnnoremap K yyprb\n",
        );
        project.write("typed", "K:wq\n");
        project.sh(&format!(
            "ln -s $(command -v vim) bin/linked; EDITOR='{editor} --not-a-term -s typed' {EDIT} >/dev/null"
        ));
        assert_eq!(project.run("grep -rl canary .").stdout, "", "{editor}");
        assert_eq!(project.values("ansible-vault:s.yml", &["#b"]), ["canary"]);
    }
}

//! Tests of the commands with a definition that reads Ansible's variable files, including an encrypted one.

use crate::support::{Lab, ProgramOutput, assert_snapshot, repository};
use std::fs;
use std::process::Command;

/// Creates a lab with a copy of the project.
fn lab() -> Lab {
    let lab = Lab::of_cluster("variables");
    let project = repository().join("tests/imported/variables/shop/.");
    assert!(
        Command::new("cp")
            .arg("-R")
            .arg(project)
            .arg(lab.path(""))
            .status()
            .unwrap()
            .success()
    );
    fs::write(lab.path("password"), "example\n").unwrap();
    lab
}

fn run(lab: &Lab, arguments: &[&str]) -> ProgramOutput {
    lab.run_with(arguments, |command| {
        command.env("ANSIBLE_VAULT_PASSWORD_FILE", "password");
    })
}

fn set(lab: &Lab, variables: &str) {
    fs::write(lab.path("group_vars/web.yml"), variables).unwrap();
}

#[test]
fn apply_writes_derived_secrets_and_shows_none() {
    let lab = lab();
    let applied = run(&lab, &["apply", "--sandbox", "{lab}/sandbox", "-v"]).expect(0);
    assert_eq!(
        lab.read("sandbox/web-1/etc/database"),
        "{\"user\": \"app\", \"password\": \"it's a \\\"secret\\\"\", \"port\": 5432}\n\
         PASSWORD='it'\"'\"'s a \"secret\"'\nadmin:aHVudGVyMg==\nenabled=False\n"
    );
    assert_eq!(
        lab.read("sandbox/web-2/etc/shop.conf"),
        "# Authorized use only: {{ no template }}\nname shop www.example.net\nroot /srv/app/shop\n\
         url https://app.example.net/\n# web-2\n"
    );
    assert_eq!(lab.read("sandbox/web-1/etc/workers"), "4\n");
    let shown = format!("{applied}{}", run(&lab, &["render"]).expect(0));
    assert!(
        shown.contains("«exact:ansible-vault:group_vars/all/vault.yml#vault_password | quote»"),
        "{shown}"
    );
    assert!(
        !["s a ", "aHVudGVy", "5432"].iter().any(|secret| shown.contains(secret)),
        "{shown}"
    );
    run(&lab, &["status", "--sandbox", "{lab}/sandbox"]).expect(0);
}

#[test]
fn encrypted_values_keep_line_breaks_and_types() {
    let lab = lab();
    fs::copy(
        repository().join("tests/imported/variables/keys.yml"),
        lab.path("group_vars/all/keys.yml"),
    )
    .unwrap();
    set(
        &lab,
        "app_url: \"{{ [keys.pem, keys['a.b'], keys.a.b, vault_port ~ '', [vault_port] | join] | to_json }}\"\n",
    );
    run(&lab, &["apply", "--sandbox", "{lab}/sandbox"]).expect(0);
    let written = lab.read("sandbox/web-1/etc/shop.conf");
    assert!(
        written.contains(r#"url ["key\n", "flat", "nested", "5432", "5432"]"#),
        "{written}"
    );
}

#[test]
fn secret_yaml_ends_with_one_line_break() {
    let lab = lab();
    set(
        &lab,
        "app_url: \"{{ {'port': vault_port} | to_nice_yaml(indent=2) }}\\n\"\n",
    );
    run(&lab, &["apply", "--sandbox", "{lab}/sandbox"]).expect(0);

    let written = lab.read("sandbox/web-1/etc/shop.conf");
    assert!(written.contains("url port: 5432\n\n# web-1"), "{written}");
}

#[test]
fn secrets_list_names_the_origin_of_a_derived_secret() {
    let source = "ansible-vault:group_vars/all/vault.yml#vault_password";
    let listed = run(&lab(), &["secrets", "list", source]).expect(0);
    assert!(
        listed.stdout.starts_with(&format!("{source}\n")) && listed.stdout.contains("/etc/database"),
        "{listed}"
    );
}

#[test]
fn explain_shows_the_chain_of_references() {
    let lab = lab();
    let explain = |name| run(&lab, &["explain", "web-2", name]).expect(0).stdout;
    assert_snapshot(
        "variables_explained",
        ["app_url", "domain", "database"].map(explain).join("\n"),
    );
    assert!(explain("app_workers").contains("roles/app/defaults/main.yml:5 (role default)\n    from groups"));
    let json = run(&lab, &["explain", "web-1", "app_url", "--format", "json"])
        .expect(0)
        .stdout;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        json["definitions"][0]["references"][0]["references"][0]["origin"],
        "group_vars/all/main.yml:2"
    );
}

#[test]
fn explain_starts_with_the_value_in_a_play() {
    let lab = lab();
    fs::write(lab.path("play.yml"), "zone: test\ndomain: 'shop.{{ zone }}'\n").unwrap();
    let explained = lab.run_with(&["explain", "web-1", "app_url"], |command| {
        command.envs([("ANSIBLE_VAULT_PASSWORD_FILE", "password"), ("PLAY_FILE", "play.yml")]);
    });

    let text = explained.expect(0).stdout;
    assert!(text.starts_with("app_url on web-1, in "), "{text}");
    for part in ["https://app.shop.test/", "role default", "(play, play.yml:1)"] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn explain_suggests_a_variable() {
    let explained = run(&lab(), &["explain", "web-1", "app_shceme"]).expect(1);
    assert!(explained.stderr.contains("did you mean `app_scheme`?"), "{explained}");
}

#[test]
fn set_overrides_a_variable() {
    let rendered = run(&lab(), &["render", "--set", "app.workers=77"]).expect(0);
    assert!(rendered.stdout.contains("77\n"), "{rendered}");
}

#[test]
fn encrypted_value_that_is_no_text_decides_nothing() {
    let lab = lab();
    for (value, expected) in [
        (
            "{{ 'a' if vault_enabled else 'b' }}",
            "a condition is applied to the secret",
        ),
        ("{{ vault_port + vault_port }}", "`+` is applied to the secret"),
        ("{{ vault_port is string }}", "test `string` is applied to the secret"),
        ("{{ vault_url }}", "unsupported expression in an encrypted file"),
    ] {
        set(&lab, &format!("app_url: \"{value}\"\n"));
        let checked = run(&lab, &["check"]).expect(1).to_string();
        assert!(checked.contains(expected) && !checked.contains("hunter2"), "{checked}");
    }
}

#[test]
fn lookup_reads_only_files_of_the_project() {
    let lab = lab();
    std::os::unix::fs::symlink("/etc/passwd", lab.path("link")).unwrap();
    for name in [
        "/etc/passwd",
        "../../../../../../../../../etc/passwd",
        "link",
        "~/.ssh/id_ed25519",
    ] {
        set(&lab, &format!("app_url: \"{{{{ lookup('file', '{name}') }}}}\"\n"));
        let checked = run(&lab, &["check"]).expect(1).to_string();
        assert!(
            checked.contains("expected a file of the crate or of a role"),
            "{checked}"
        );
    }
    set(&lab, "app_url: \"{{ lookup('file', 'group_vars/all/vault.yml') }}\"\n");
    assert!(
        run(&lab, &["render"])
            .expect(0)
            .stdout
            .contains("url «ansible-vault:group_vars/all/vault.yml»")
    );
}

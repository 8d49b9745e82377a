//! The bytes of a secret that arrive on a host.

use super::Project;
use super::commands::project_with;
use std::fs;

#[test]
fn only_text_loses_its_last_newline() {
    let project = Project::new();
    for (value, removed) in [
        (&b"canary\n"[..], 1),
        (b"can\xe4ry\r\n", 2),
        ("пароль\n".as_bytes(), 1),
        (b"canary\0\n", 0),
        (b"\x9c\xf1Q\xe0\x83z\r\n", 0),
    ] {
        fs::write(project.path("value"), value).unwrap();
        let found = project.bytes("", &["file:value", "command:cat value", "exact:file:value"]);
        let expected = &value[..value.len() - removed];
        assert_eq!(found, [expected, expected, value]);
    }
}

#[test]
fn private_keys_work_on_the_host() {
    let mut project = Project::new();
    project.sh(r#"ssh-keygen -q -t ed25519 -N '' -f id
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=shop -keyout key.pem -out cert.pem
        printf %s "$(cat cert.pem)" "$(cat key.pem)" >joined"#);
    let key = project.read("id");
    project.variables.push(("KEY", key.trim_end().into()));
    let values = project.values("", &["file:id", "env:KEY", "file:key.pem", "file:joined"]);
    assert_eq!(values[..3], [&key, &key, project.read("key.pem").trim_end()]);
    project.sh("cd box/web-2/etc; ssh-keygen -y -f other-0; openssl x509 -in other-3; openssl pkey -in other-3");
}

#[test]
fn tags_and_templates_affect_only_their_own_key() {
    let project = project_with(
        "a: canary\nalias: '{{ a }}'\npart: canary{{ a }}\nblock: '{% if a %}canary{% endif %}'\n\
         literal: !unsafe '{{ canary }}'\nbytes: !!binary |\n  Y2Fu\n  YXJ5Cg==\nset: !!set {x}\n",
    );
    assert_eq!(
        project.values("ansible-vault:s.yml#", &["a", "literal", "bytes"]),
        ["canary", "{{ canary }}", "canary\n"]
    );
    for key in ["alias", "part", "block"] {
        project.rejects("", &format!("ansible-vault:s.yml#{key}"), "Jinja template");
    }
    project.write("text", "a: canary\nb: !canary x\nc: !!binary canary!\n");
    project.sh("EDITOR='mv text' shop secrets edit ansible-vault:tags");
    assert_eq!(project.values("ansible-vault:tags#", &["a"]), ["canary"]);
    project.rejects("", "ansible-vault:tags#b", "unsupported YAML tag");
    project.rejects("", "ansible-vault:tags#c", "base64");
}

#[test]
fn key_in_another_format_names_the_formats() {
    let project = Project::new();
    for (file, text) in [
        ("a.env", "A=canary\nB=b\n"),
        ("a.ini", "[a]\nA=canary\n"),
        ("a", "canary"),
    ] {
        project.write("text", text);
        project.sh(&format!("EDITOR='mv text' shop secrets edit ansible-vault:{file}"));
        project.rejects("", &format!("ansible-vault:{file}#A"), "`#KEY` needs YAML or JSON");
    }
}

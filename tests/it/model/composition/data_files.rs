//! Tests files whose content is data, and edits of content with secrets.

use super::{assert_rejected, compile, part};
use mesos_iac::kinds::FileBuilder;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use serde_json::{Value, json};

const PASSWORD: &str = "a\"b\\c: #d\u{85}";

fn secret() -> Secret {
    Secret::from_env("PASSWORD")
}

fn with_file(format: fn(FileBuilder, Value) -> FileBuilder, data: Value) -> Hosts {
    host("a").role(part("data", move |cx| cx.add(format(file("/config"), data.clone()))))
}

fn reveal(host: Hosts, password: &str) -> Result<String> {
    let compiled = compile(host);
    let content = compiled.hosts[0]
        .catalog
        .get::<File>("/config")
        .unwrap()
        .content()
        .unwrap();
    let system = FakeSystem::new().with_secret(secret().source().clone(), password);
    Ok(String::from_utf8(content.reveal(&system)?).unwrap())
}

fn nested() -> Value {
    json!({ "db": { "password": secret(), "port": 1, "ssl": "on" }, "name": "x", "nothing": null })
}

#[test]
fn each_format_escapes_its_secrets() {
    let write = |format| reveal(with_file(format, nested()), PASSWORD).unwrap();
    let quoted = r#""a\"b\\c: #d\u0085""#;

    let yaml = format!("db:\n  password: {quoted}\n  port: 1\n  ssl: \"on\"\nname: x\nnothing: null\n");
    assert_eq!(write(FileBuilder::yaml), yaml);
    let toml = format!("name = \"x\"\n\n[db]\npassword = {quoted}\nport = 1\nssl = \"on\"\n");
    assert_eq!(write(FileBuilder::toml), toml);
    let json: Value = serde_json::from_str(&write(FileBuilder::json)).unwrap();
    assert_eq!(json["db"]["password"], PASSWORD);

    let ini = |password| reveal(with_file(FileBuilder::ini, nested()), password);
    assert_eq!(
        ini("a\"b").unwrap(),
        "name = x\n\n[db]\npassword = a\"b\nport = 1\nssl = on\n"
    );
    assert!(ini("a\n[b]").is_err() && ini(" a").is_err() && ini("a\\").is_err());
    assert!(ini("a#b").is_err() && ini("'a'").is_err());
}

#[test]
fn yaml_has_a_line_for_each_item() {
    let data = json!({ "a": [{ "b": [], "c": [[1, 2], "3"] }, {}], "no": "x\ny" });
    assert_eq!(
        reveal(with_file(FileBuilder::yaml, data), "").unwrap(),
        "a:\n  - b: []\n    c:\n      - - 1\n        - 2\n      - \"3\"\n  - {}\n\"no\": \"x\\ny\"\n"
    );
}

#[test]
fn text_around_a_secret_is_one_value() {
    let role = part("data", |cx| {
        let url = Content::text("db://u:").and(secret()).and("@h");
        let data = std::collections::BTreeMap::from([("plain", Content::text("a")), ("url", url)]);
        cx.add(file("/config").yaml(data))
    });
    assert_eq!(
        reveal(host("a").role(role), "\"").unwrap(),
        "plain: a\nurl: \"db://u:\\\"@h\"\n"
    );
}

#[test]
fn data_that_a_format_lacks_is_rejected() {
    assert_rejected(
        with_file(FileBuilder::ini, json!({ "a": { "b": [1] } })),
        "in at most one section",
    );
    assert_rejected(with_file(FileBuilder::ini, json!({ "a": "1\nb = 2" })), "one line");
    assert_rejected(with_file(FileBuilder::ini, json!({ "a=": 1 })), "invalid key");
    assert_rejected(
        with_file(FileBuilder::toml, json!([1])),
        "cannot write the data as TOML",
    );
}

#[test]
fn edit_keeps_the_secrets_of_its_file() {
    let yaml = || with_file(FileBuilder::yaml, json!({ "level": "info", "password": secret() }));
    let edited = |host: Hosts| reveal(host, "\"").unwrap();
    let expected = "level: low\npassword: \"\\\"\"\n";

    assert_eq!(
        edited(yaml().edit(yaml_setting("/config", "level").value("low"), "noise")),
        expected
    );
    assert_eq!(
        edited(yaml().edit(line("/config").matching("^level:").content("level: low"), "noise")),
        expected
    );
    assert_eq!(
        edited(yaml().edit(replacement("/config", "info").with("low"), "noise")),
        expected
    );
    assert_eq!(
        edited(yaml().edit(yaml_setting("/config", "level").value(secret()), "a second login")),
        "level: \"\\\"\"\npassword: \"\\\"\"\n"
    );
    assert_rejected(
        yaml().edit(replacement("/config", r#"(password: ")."#).with(r"\1x"), "damage"),
        "part of a secret",
    );
}

#[test]
fn edit_with_a_secret_makes_its_file_private() {
    let public = with_file(FileBuilder::ini, json!({ "a": 1 }));
    let compiled = compile(public.edit(ini_setting("/config", "", "password").value(secret()), "a login"));
    let file = serde_json::to_value(compiled.hosts[0].catalog.get::<File>("/config")).unwrap();
    assert_eq!(file["attributes"]["mode"], json!(Mode::SECRET));
}

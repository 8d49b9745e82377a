//! Tests that code, templates and inputs take the same names and values.

use super::cache::{CONFIG, Cache, Server, SessionCache};
use super::{memory, one, warnings};
use crate::model::composition::{assert_rejected, part};
use crate::support::Lab;
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;
use mesos_iac::testing::test_hosts;

#[test]
fn former_key_sets_the_attribute() {
    #[expect(deprecated, reason = "the compiler must warn")]
    let former = [Cache::MEMORY, Cache::SIZE, Key::new("reuse.memory")];
    for key in former {
        assert_eq!(memory(one(host("a").role(Server)).set(key, 7).build()), [7]);
    }

    #[expect(deprecated, reason = "the compiler must warn")]
    let cluster = one(host("a").role(Server)).set(Cache::THREADS, 1).build().unwrap();
    assert!(warnings(&cluster)[0].ends_with("`reuse.threads` is deprecated"));
}

#[test]
fn former_name_works_in_inputs_with_a_warning() {
    let lab = Lab::of_cluster("reuse");
    std::fs::write(lab.path("a.toml"), "[host.test]\nset.memcached.size = 7").unwrap();

    for input in ["--set=reuse.memory=7", "--set=cache_size=7", "--inputs=a.toml"] {
        assert!(lab.run(&["render", "test", input]).expect(0).stdout.contains("-m 7\n"));
        let check = lab.run(&["check", input]).expect(0);
        assert!(check.stdout.contains("is renamed to `reuse.memory_mib`"), "{check}");
    }
}

#[test]
fn former_name_works_in_templates_and_inventories() {
    let amended = one(host("a").role(Server).set(Cache::MEMORY_MIB, 7)).amend(
        file(CONFIG),
        |it| it.content(template!(source = "-m {{ memory }}", Cache)),
        "r",
    );

    let inventory = ansible::ini("hosts", "a cache_size=7\n").unwrap();
    let imported = || one(inventory.group("all").role(SessionCache)).build().unwrap();

    for cluster in [
        amended.build(),
        inventory.attributes().apply_to(imported()),
        inventory.variable_files().apply_to(imported()),
    ] {
        let warnings = warnings(cluster.as_ref().unwrap());
        assert!(
            warnings.len() == 1 && warnings[0].contains("is renamed to"),
            "{warnings:?}"
        );
        assert_eq!(memory(cluster), [7]);
    }
}

#[test]
fn table_in_an_inputs_file_sets_a_map() {
    let lab = Lab::of_cluster("reuse");
    for (inputs, expected) in [
        ("[set]\nreuse.options = { x = '2' }", r#"{"x": "2"}"#),
        ("[set.reuse.options]\n'a.b' = '2'", r#"{"a.b": "2"}"#),
        ("[host.test]\nset.'reuse.options' = {}", "{}"),
    ] {
        std::fs::write(lab.path("a.toml"), inputs).unwrap();
        let render = lab.run(&["render", "test", "--inputs=a.toml"]).expect(0);
        assert!(render.stdout.contains(&format!("-o {expected}\n")), "{render}");
    }
}

#[test]
fn template_tests_an_option_in_any_spelling() {
    let role = part("mail", |cx| {
        let text = template!(
            source = "{% if mail %}if {% endif %}{{ mail is defined }} {{ mail is none }} {{ mail|d('root') }}",
            Cache
        );
        cx.add(file("/mail").content(text))
    });

    let test = test_hosts(
        one(host("a"))
            .hosts(host("b").set(Cache::MAIL, Some("ops".into())))
            .role(role)
            .build(),
    );
    assert_eq!(
        ["a", "b"].map(|name| test.host(name).text("/mail")),
        ["false true root", "if true false ops"]
    );

    let printer = part("mail", |cx| {
        cx.add(file("/mail").content(template!(source = "{{ mail }}", Cache)))
    });
    assert_rejected(host("a").role(printer), "missing value for attribute `reuse.mail`");
}

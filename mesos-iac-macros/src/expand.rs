//! Tests of the generated code. They compare each macro's output with a snapshot and check that invalid input causes no
//! panic. Error messages are tested in `tests/ui`.

use crate::calling_crate::CallingCrate;
use crate::errors::Errors;
use crate::{attributes, builder, hosts, resource, role, template};
use proc_macro2::{TokenStream, TokenTree};

/// Asserts that a macro expansion has no errors and matches the snapshot `expand__{name}.snap`.
fn assert_expansion(name: &str, (tokens, errors): (TokenStream, Errors)) {
    assert_eq!(errors.messages(), [""; 0]);
    assert_absolute_paths(tokens.clone());
    // Replace the crate's directory with a placeholder before formatting. The length of the real path differs between
    // machines and would change the line breaks in the snapshot.
    let text = tokens
        .to_string()
        .replace(env!("CARGO_MANIFEST_DIR"), "$CARGO_MANIFEST_DIR");
    let formatted = match syn::parse_str::<syn::File>(&text) {
        Ok(file) => prettyplease::unparse(&file),
        // The output of `template!` is an expression, which `syn` cannot parse as a file. Wrap the expression in a
        // constant.
        Err(_) => match syn::parse_str::<syn::File>(&format!("const EXPRESSION: _ = {text};")) {
            Ok(file) => prettyplease::unparse(&file),
            Err(error) => panic!("cannot parse the expansion: {error}\n{tokens}"),
        },
    };
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path("../../snapshots");
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings.bind(|| insta::assert_snapshot!(format!("expand__{name}"), formatted));
}

/// Asserts that generated code uses full paths for standard library items. A bare `Result` or `Option` could resolve to
/// the user's own type of that name.
fn assert_absolute_paths(tokens: TokenStream) {
    let mut previous = [String::new(), String::new()];
    for token in tokens {
        match &token {
            TokenTree::Group(group) => assert_absolute_paths(group.stream()),
            TokenTree::Ident(ident) => {
                let name = ident.to_string();
                let shadowable = [
                    "Result", "Option", "Some", "None", "Ok", "Err", "Vec", "Box", "str", "bool", "Any",
                ];
                assert!(
                    previous == [":", ":"] || !shadowable.contains(&name.as_str()),
                    "`{name}` may be shadowed"
                );
            }
            _ => {}
        }
        previous = [previous[1].clone(), token.to_string()];
    }
}

fn calling_crate() -> CallingCrate {
    CallingCrate::for_test("lab_roles", env!("CARGO_MANIFEST_DIR"))
}

fn parse(text: &str) -> TokenStream {
    match text.parse() {
        Ok(tokens) => tokens,
        Err(error) => panic!("invalid input: {error}"),
    }
}

#[test]
fn attributes_derive_matches_snapshot() {
    let lab = r#"
        #[attributes(prefix = "lab")]
        pub struct Lab {
            /// Runs a Mesos master on the host.
            #[attr(default = false)]
            is_mesos_master: Truth,
            #[attr(default = "10.1.255.254", name = "zookeeper-ip")]
            zookeeper_ip: std::net::IpAddr,
            #[attr(default = "0644")]
            mode: Mode,
            r#type: String,
        }
    "#;
    assert_expansion("attributes", attributes::derive(parse(lab)));
}

#[test]
fn role_derive_matches_snapshot() {
    let node = r#"
        #[role(name = "mesos-node", attributes = Lab)]
        #[after(role::<Base>(), when = has_zookeeper)]
        #[include(Zk { quorum: self.quorum }, when = has_zookeeper)]
        #[expose(Master { port: 5050 })]
        #[resource(package("mesos"))]
        #[resource(conf = file("/etc/mesos/zk").content("zk://"), when = is_master && !(rack == 3 || rack != 4))]
        #[resource(service("mesos-slave").running().restart_on(conf), when = { Condition::os("ubuntu") })]
        struct MesosNode {
            quorum: u8,
            limits: Limits,
        }
    "#;
    assert_expansion("role", role::derive(parse(node), &calling_crate()));
}

#[test]
fn role_without_directives_matches_snapshot() {
    let zk = r#"#[role(name = "zookeeper")] struct Zk;"#;
    assert_expansion("role_without_lines", role::derive(parse(zk), &calling_crate()));
}

#[test]
fn resource_derive_matches_snapshot() {
    let dir = r#"#[resource(kind = "hdfs.dir", key = path, version = 2)] pub struct HdfsDir { path: String }"#;
    assert_expansion("resource", resource::derive(parse(dir)));
}

#[test]
fn builder_derive_uses_absolute_paths() {
    let dir = r#"
        #[resource(kind = "hdfs.dir", key = name)]
        #[builder(hdfs_dir, check = validate)]
        pub struct HdfsDir { #[param(argument, named_on)] name: String, mode: Option<Mode>, users: List }
    "#;
    let (tokens, errors) = builder::derive(parse(dir));
    assert_eq!(errors.messages(), [""; 0]);
    assert_absolute_paths(tokens);
}

#[test]
fn builder_derive_explains_mistakes() {
    for (builder, field, expected) in [
        ("", "", "missing function"),
        ("#[builder(dir, chek = a)]", "", "did you mean `check`?"),
        ("#[builder(dir, standalone, finish)]", "", "`standalone` excludes"),
        ("#[builder(dir)]", "#[param(skp)] a: u8", "did you mean `skip`?"),
        ("#[builder(dir)]", "#[param(skip, argument)] a: u8", "only one of"),
        ("#[builder(dir)]", "#[param(skip, absent)] a: bool", "need a setter"),
        (
            "#[builder(dir)]",
            "#[param(argument, default = 1)] a: u8",
            "cannot have a default",
        ),
        (
            "#[builder(dir)]",
            "#[param(argument, named_on)] a: String",
            "only to the key",
        ),
        ("#[builder(dir)]", "#[param(each = b)] a: u8", "`each` needs"),
        ("#[builder(dir)]", "#[builder(absent)] a: bool", "belongs on the struct"),
        ("#[builder(dir)] #[param(skip)]", "", "belongs on a field"),
        (
            "#[builder(dir, standalone)]",
            "#[param(argument)] a: AbsPath",
            "deferred_error",
        ),
        ("#[builder(dir)]", "after: u8", "would hide"),
        ("#[builder(dir)]", "a: AbsPath", "no default"),
        ("#[builder(dir)]", "a: BTreeMap<u8, u8>", "a map needs"),
    ] {
        let input = format!(
            r#"#[resource(kind = "a.b", key = name)] {builder} struct Dir {{ #[param(argument)] name: String, {field} }}"#
        );
        let messages = builder::derive(parse(&input)).1.messages();
        assert!(
            matches!(&messages[..], [only] if only.contains(expected)),
            "{input}: {messages:?}"
        );
    }
}

#[test]
fn hosts_derive_matches_snapshot() {
    let machines = r#"
        pub enum Machines {
            #[host("fe-0-[0-1]", appliance("backend"), set(Lab::PORT, 80))]
            Frontends,
            #[host("db")]
            Db,
        }
    "#;
    assert_expansion("hosts", hosts::derive(parse(machines)));
}

#[test]
fn template_derive_matches_snapshot() {
    let config = r#"
        #[template(source = "{{ port }}{% for server in servers %}{% include 'server.j2' %}{% endfor %}")]
        struct Config<'a> {
            port: u16,
            domain: &'a str,
            servers: Vec<Server>,
        }
    "#;
    let calling_crate = CallingCrate::for_test("lab_roles", concat!(env!("CARGO_MANIFEST_DIR"), "/tests"));
    assert_expansion("template_derive", template::derive(parse(config), &calling_crate));
}

#[test]
fn template_macro_matches_snapshot() {
    let call = r#""base.j2", Lab"#;
    let calling_crate = CallingCrate::for_test("lab_roles", concat!(env!("CARGO_MANIFEST_DIR"), "/tests"));
    assert_expansion(
        "template_expression",
        template::expand_call(parse(call), &calling_crate),
    );
}

#[test]
fn invalid_input_does_not_panic() {
    let items = [
        "",
        "struct",
        "fn f() {}",
        "struct A;",
        "struct A();",
        "struct A {}",
        "enum A {}",
        "union A { a: u8 }",
        "enum A { B(u8), C { d: u8 } }",
        "struct A<'a, T: Copy, const N: usize>(&'a [T; N]) where T: Clone;",
        "struct r#type { r#fn: u8, _a: u8, A: u8, a: u8, ß: u8 }",
    ];
    let arguments = [
        "",
        "()",
        "= 1",
        "= \"x\"",
        "(,)",
        "(=)",
        "(a)",
        "(a =)",
        "(\"x\")",
        "(\"x\",)",
        "(\"x\", a)",
        "(\"x\", a(), b(c))",
        "(\"[\")",
        "(1, 2)",
        "(name)",
        "(name = 1)",
        "(name = \"\")",
        "(name = \"a\", name = \"b\")",
        "(attributes = 1)",
        "(attributes = A<B>)",
        "(prefix = \".\")",
        "(kind = \"\")",
        "(kind = \"a.b\", key = 0)",
        "(kind = \"a.b\", key = a, version = 99999999999)",
        "(default)",
        "(default =)",
        "(default = \"\")",
        "(default = [])",
        "(a = b, when)",
        "(a, when = )",
        "(a, when = !)",
        "(a, when = a &&)",
        "(a, when = (((!a)) && {}) )",
        "(a, when = { let a = 1; a })",
        "(a == b)",
        "(a = a = a)",
        "(source)",
        "(source = 1)",
        "(source = \"\")",
        "(source = \"{{\")",
        "(source = \"{% include %}\")",
        "(\"\")",
        "(\"/\")",
        "(\"..\")",
        "(\"../Cargo.toml\")",
        "(\"\\0\")",
    ];
    let calling_crate = calling_crate();
    for item in items {
        for name in [
            "attributes",
            "attr",
            "builder",
            "param",
            "role",
            "resource",
            "include",
            "expose",
            "host",
            "template",
        ] {
            for argument in arguments {
                // Put the attribute first on the item alone, then also on the item's first field or variant.
                let attribute = format!("#[{name}{argument}]");
                let with_inner = item.replacen("{ ", &format!("{{ {attribute} "), 1);
                for text in [format!("{attribute} {item}"), format!("{attribute} {with_inner}")] {
                    let Ok(tokens) = text.parse::<TokenStream>() else {
                        continue;
                    };
                    attributes::derive(tokens.clone());
                    resource::derive(tokens.clone());
                    builder::derive(tokens.clone());
                    hosts::derive(tokens.clone());
                    role::derive(tokens.clone(), &calling_crate);
                    template::derive(tokens, &calling_crate);
                }
            }
        }
    }
    for argument in arguments {
        let Ok(tokens) = argument.trim_matches(['(', ')']).parse::<TokenStream>() else {
            continue;
        };
        template::expand_call(tokens, &calling_crate);
    }
}

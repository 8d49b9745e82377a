//! Tests the errors for conflicting resources. Each error must name both resources, their roles and their locations.

use crate::compile::catalogs::{compile, compile_errors};
use mesos_iac::ResourceId;
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Custom resource that requires a version of a package but does not install it, like an apt preferences file.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.pin", key = package)]
struct VersionPin {
    package: String,
    version: String,
}

impl Converge for VersionPin {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }

    fn effects(&self) -> Effects {
        Effects::none().pin(&self.package, &*self.version)
    }
}

fn pin(package: &str, version: &str) -> VersionPin {
    VersionPin {
        package: package.to_owned(),
        version: version.to_owned(),
    }
}

/// Custom resource that claims a path, a unit, a user, a group, a package and a port, so that it conflicts with every
/// resource of the role [`WebRole`].
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.everything", key = name)]
struct Everything {
    name: String,
}

impl Converge for Everything {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(AbsPath::new("/etc/x").unwrap()))
            .write(Effect::Unit("x.service".into()))
            .write(Effect::User("x".into()))
            .write(Effect::Group("x".into()))
            .write(Effect::Package("xy".into()))
            .write(Effect::Uid(700))
            .write(Effect::Gid(700))
            .write(Effect::Port(80))
    }
}

#[derive(Role, Clone)]
#[role(name = "everything")]
#[resource(Everything { name: "it".into() })]
struct ConflictingRole;

#[derive(Role, Clone)]
#[role(name = "web")]
#[resource(file("/etc/x"))]
#[resource(service("x"))]
#[resource(user("x").uid(700))]
#[resource(group("x").gid(700))]
#[resource(package("xy"))]
#[resource(service("nginx").listens_on(443).listens_on(80))]
struct WebRole;

#[test]
fn ownership_conflicts_are_errors() {
    let cluster = Cluster::new("x")
        .hosts(host("a").role(WebRole).role(ConflictingRole))
        .build()
        .unwrap();
    let problems = cluster.compile().unwrap_err();
    let line = |text: &str| {
        let source =
            std::fs::read_to_string(crate::support::repository().join("tests/it/compile/conflicts.rs")).unwrap();
        source.lines().position(|line| line.contains(text)).unwrap() + 1
    };
    let owner = line("#[resource(Everything {");
    let expected = [
        ("path /etc/x", "file[/etc/x]", "#[resource(file("),
        ("unit x.service", "service[x]", "#[resource(service(\"x\""),
        ("user x", "user[x]", "#[resource(user("),
        ("group x", "group[x]", "#[resource(group("),
        ("package xy", "package[xy]", "#[resource(package("),
        ("user id 700", "user[x]", "#[resource(user("),
        ("group id 700", "group[x]", "#[resource(group("),
        ("port 80", "service[nginx]", "#[resource(service(\"nginx\")"),
    ];
    assert_eq!(problems.len(), expected.len(), "{problems}");
    for (problem, (claim, other, declared)) in problems.iter().zip(expected) {
        assert_eq!(
            problem.to_string(),
            format!(
                "[two-writers] a: it.everything[it]: {claim} is also declared by {other}\n  \
                 declared by role everything at tests/it/compile/conflicts.rs:{owner}\n  \
                 {other} declared by role web at tests/it/compile/conflicts.rs:{}\n  \
                 hint: {}",
                line(declared),
                match claim {
                    "port 80" => "choose another port for one of them",
                    _ => "declare it in one resource only",
                }
            )
        );
    }
}

#[test]
fn two_running_services_cannot_share_a_port() {
    let text = compile_errors(|cx| {
        cx.add(service("nginx").running().listens_on(80));
        cx.add(service("apache2").listens_on(80));
    });
    assert!(
        text.contains("[two-writers] a: service[apache2]: port 80 is also declared by service[nginx]"),
        "{text}"
    );
    compile(|cx| {
        cx.add(service("nginx").running().listens_on(80));
        cx.add(service("apache2").stopped().listens_on(80));
    });
}

#[test]
fn gid_conflicts_with_equal_gid_but_not_uid() {
    let text = compile_errors(|cx| {
        cx.add(group("one").gid(700));
        cx.add(group("two").gid(700));
    });
    assert!(
        text.contains("group[two]: group id 700 is also declared by group[one]"),
        "{text}"
    );
    compile(|cx| {
        cx.add(group("one").gid(700));
        cx.add(user("one").uid(700).group("one"));
    });
}

#[test]
fn conflicting_package_versions_are_an_error() {
    let text = compile_errors(|cx| {
        cx.add(package("mesos").version("1.9.0"));
        cx.add(pin("mesos", "1.8.0"));
    });
    assert!(
        text.contains(
            "it.pin[mesos]: requires version 1.8.0 of package mesos, but package[mesos] requires version 1.9.0"
        ),
        "{text}"
    );
    assert_eq!(
        text.matches("declared by role test-recipe at tests/it/compile/conflicts.rs:")
            .count(),
        2,
        "{text}"
    );
    // If a package is installed for two architectures, both must have the same version.
    let text = compile_errors(|cx| {
        cx.add(package("libc6").version("2.36-9"));
        cx.add(package("libc6:i386").version("2.36-8"));
    });
    assert!(
        text.contains("requires version 2.36-8 of package libc6, but package[libc6] requires version 2.36-9"),
        "{text}"
    );
    let compiled = compile(|cx| {
        cx.add(package("mesos").version("1.9.0"));
        cx.add(pin("mesos", "1.9.0"));
    });
    let id: ResourceId = "it.pin[mesos]".parse().unwrap();
    assert!(compiled.hosts[0].catalog.entry(&id).is_some());
}

#[test]
fn error_shows_how_two_declarations_differ() {
    let text = compile_errors(|cx| {
        cx.add(package("mesos").version("1.8.0"));
        cx.add(package("mesos").version("1.9.0"));
    });
    assert!(
        text.contains("package[mesos]: declared twice by role test-recipe with different settings: version"),
        "{text}"
    );
}

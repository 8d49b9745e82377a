//! Tests how a definition is compiled into catalogs. Covers included roles, explicit and automatic dependencies,
//! conflicts, cycles, resource order and determinism.

use crate::support::snapshot_of;
use mesos_iac::prelude::*;
use mesos_iac::{Compiled, Edge, Reason, ResourceId};
use std::sync::Arc;

/// Closure that declares the resources of the role [`RecipeRole`]. Each test passes its own closure.
#[derive(Clone)]
pub(crate) struct Recipe(pub(crate) Arc<dyn Fn(&mut Cx<'_>) + Send + Sync>);

impl Recipe {
    pub(crate) fn new(recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> Self {
        Self(Arc::new(recipe))
    }
}

impl PartialEq for Recipe {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Role that declares the resources of its [`Recipe`].
#[derive(Role, Clone)]
#[role(name = "test-recipe")]
pub(crate) struct RecipeRole {
    pub(crate) recipe: Recipe,
}

impl Declares for RecipeRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.recipe.0)(cx);
        Ok(())
    }
}

fn cluster(recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> Cluster {
    let recipe = Recipe::new(recipe);
    Cluster::new("x")
        .hosts(host("a").role(RecipeRole { recipe }))
        .build()
        .unwrap()
}

/// Compiles a cluster with a single host named `a`. The closure `recipe` declares the resources of that host.
pub(crate) fn compile(recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> Compiled {
    cluster(recipe).compile().unwrap()
}

/// Like [`compile`], but expects compilation to fail and returns the errors.
pub(crate) fn compile_errors(recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> String {
    cluster(recipe)
        .compile()
        .expect_err("the cluster compiles without errors")
        .to_string()
}

/// Returns the IDs of the first host's resources, in catalog order.
pub(crate) fn resource_order(compiled: &Compiled) -> Vec<String> {
    compiled.hosts[0]
        .catalog
        .entries
        .iter()
        .map(|entry| entry.id.to_string())
        .collect()
}

/// Returns the direct dependencies of the resource whose ID is `of`, each with the reason for the dependency.
pub(crate) fn direct_dependencies_of(compiled: &Compiled, of: &str) -> Vec<(String, Reason)> {
    let id: ResourceId = of.parse().unwrap();
    let entry = compiled.hosts[0].catalog.entry(&id).unwrap();
    entry
        .after
        .iter()
        .map(|Edge { on, because }| (on.to_string(), *because))
        .collect()
}

#[test]
fn dependencies_override_order_of_declaration() {
    let compiled = compile(|cx| {
        let last = cx.add(file("/c"));
        cx.add(file("/b").after(last));
        cx.add(file("/a").before(last));
    });
    assert_eq!(resource_order(&compiled), ["file[/a]", "file[/c]", "file[/b]"]);
}

#[test]
fn paths_depend_on_nearest_managed_directory() {
    let compiled = compile(|cx| {
        cx.add(file("/srv/a/b/file"));
        cx.add(directory("/srv/a"));
        cx.add(directory("/srv"));
    });
    assert_eq!(
        resource_order(&compiled),
        ["directory[/srv]", "directory[/srv/a]", "file[/srv/a/b/file]"]
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/srv/a/b/file]"),
        [("directory[/srv/a]".to_owned(), Reason::Directory)]
    );
}

#[test]
fn removals_are_applied_in_reverse_order() {
    let compiled = compile(|cx| {
        cx.add(group("staff2").absent());
        cx.add(user("bob").group("staff2"));
        cx.add(directory("/srv").absent());
        cx.add(file("/srv/file").absent());
    });
    assert_eq!(
        resource_order(&compiled),
        ["user[bob]", "group[staff2]", "file[/srv/file]", "directory[/srv]"]
    );
}

#[test]
fn prerequisites_of_files_and_users_come_first() {
    let compiled = compile(|cx| {
        cx.add(file("/x").owner("mesos").group("ops"));
        cx.add(user("mesos").groups(["ops"]).shell("/opt/sh"));
        cx.add(file("/opt/sh"));
        cx.add(group("ops"));
    });
    assert_eq!(
        resource_order(&compiled),
        ["file[/opt/sh]", "group[ops]", "user[mesos]", "file[/x]"]
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/x]"),
        [
            ("group[ops]".to_owned(), Reason::Group),
            ("user[mesos]".to_owned(), Reason::User)
        ]
    );
}

#[test]
fn packages_precede_resources_they_provide() {
    let compiled = compile(|cx| {
        cx.add(service("zookeeper").running());
        cx.add(file("/etc/zookeeper/conf/zoo.cfg").owner("zookeeper"));
        cx.add(service("cron").running());
        cx.add(file("/etc/default/cron"));
        cx.add(
            package("zookeeperd")
                .provides_unit("zookeeper")
                .provides_path("/etc/zookeeper")
                .provides_user("zookeeper"),
        );
        cx.add(package("cron"));
    });
    let provider = |package: &str| vec![(package.to_owned(), Reason::Provider)];
    assert_eq!(
        direct_dependencies_of(&compiled, "service[zookeeper]"),
        provider("package[zookeeperd]")
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/etc/zookeeper/conf/zoo.cfg]"),
        provider("package[zookeeperd]")
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/etc/default/cron]"),
        provider("package[cron]")
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "service[cron]"),
        [
            ("file[/etc/default/cron]".to_owned(), Reason::Path),
            ("package[cron]".to_owned(), Reason::Provider)
        ]
    );
}

#[test]
fn services_depend_on_unit_files_and_drop_ins() {
    let compiled = compile(|cx| {
        cx.add(service("app").running());
        cx.add(file("/etc/systemd/system/app.service").content("[Unit]\n"));
        cx.add(file("/etc/systemd/system/app.service.d/limits.conf").content("[Service]\n"));
        cx.add(directory("/etc/systemd/system/app.service.d"));
        cx.add(file("/etc/systemd/system/apple.service").content("[Unit]\n"));
    });
    let first: Vec<String> = direct_dependencies_of(&compiled, "service[app]")
        .into_iter()
        .map(|(id, _)| id)
        .collect();
    assert!(
        first.contains(&"file[/etc/systemd/system/app.service]".to_owned()),
        "{first:?}"
    );
    assert!(
        first.contains(&"file[/etc/systemd/system/app.service.d/limits.conf]".to_owned()),
        "{first:?}"
    );
    assert!(
        !first.contains(&"file[/etc/systemd/system/apple.service]".to_owned()),
        "{first:?}"
    );
}

#[test]
fn repositories_precede_packages() {
    let compiled = compile(|cx| {
        cx.add(package("mesos"));
        cx.add(file("/etc/apt/sources.list.d/mesos.list").content("deb …\n"));
    });
    assert_eq!(
        resource_order(&compiled),
        ["file[/etc/apt/sources.list.d/mesos.list]", "package[mesos]"]
    );
}

#[test]
fn automatic_edge_is_dropped_to_avoid_a_cycle() {
    let compiled = compile(|cx| {
        let config = cx.add(file("/etc/mesos/zk").content("x"));
        cx.add(package("mesos").after(config));
    });
    // By default, a package is installed before its configuration file is written. The explicit `.after(config)`
    // reverses this order, so the compiler drops the automatic dependency.
    assert_eq!(resource_order(&compiled), ["file[/etc/mesos/zk]", "package[mesos]"]);
    assert_eq!(compiled.hosts[0].provenance.dropped.len(), 1);

    let longer = compile(|cx| {
        let config = cx.add(file("/etc/mesos/zk").content("x"));
        let middle = cx.add(file("/srv/x").content("x").after(config));
        cx.add(package("mesos").after(middle));
    });
    assert_eq!(
        resource_order(&longer),
        ["file[/etc/mesos/zk]", "file[/srv/x]", "package[mesos]"]
    );
    let dropped = &longer.hosts[0].provenance.dropped;
    assert_eq!(dropped.len(), 1);
    assert_eq!(dropped[0].of.to_string(), "file[/etc/mesos/zk]");
    assert_eq!(dropped[0].edge.on.to_string(), "package[mesos]");
}

#[test]
fn cycle_error_includes_resources_and_locations() {
    let text = compile_errors(|cx| {
        cx.add(file("/a").after(resource::<File>("/b")));
        cx.add(file("/b").after(resource::<File>("/a")));
    });
    assert!(
        text.contains("[cycle] a: dependency cycle: file[/a] after file[/b] after file[/a]"),
        "{text}"
    );
    assert_eq!(text.matches("catalogs.rs:").count(), 2, "{text}");
}

#[test]
fn path_declared_twice_is_an_error() {
    let text = compile_errors(|cx| {
        cx.add(file("/etc/x"));
        cx.add(directory("/etc/x"));
    });
    assert!(
        text.contains("[two-writers] a: directory[/etc/x]: path /etc/x is also declared by file[/etc/x]"),
        "{text}"
    );
    assert_eq!(text.matches("catalogs.rs:").count(), 2, "{text}");
}

#[test]
fn user_id_declared_twice_is_an_error() {
    let text = compile_errors(|cx| {
        cx.add(user("one").uid(700));
        cx.add(user("two").uid(700));
    });
    assert!(text.contains("user id 700 is also declared by user[one]"), "{text}");
}

#[derive(Role, Clone)]
#[role(name = "motd-one")]
#[resource(package("curl"))]
#[resource(file("/etc/motd").content("one\n"))]
struct MotdOne;

#[derive(Role, Clone)]
#[role(name = "motd-two")]
#[resource(package("curl"))]
#[resource(file("/etc/motd").content("two\n"))]
struct MotdTwo;

#[derive(Role, Clone)]
#[role(name = "needs-curl")]
#[resource(package("curl"))]
struct NeedsCurl;

#[test]
fn file_declared_by_two_roles_is_an_error() {
    let cluster = Cluster::new("x")
        .hosts(hosts("a[0-1]").role(MotdOne).role(MotdTwo))
        .build()
        .unwrap();
    let text = cluster.compile().unwrap_err().to_string();
    assert!(
        text.contains("[two-writers] a0: file[/etc/motd]: declared by roles motd-one and motd-two"),
        "{text}"
    );
    assert!(
        text.contains("declared at") && text.contains("declared again at"),
        "{text}"
    );
}

#[test]
fn equal_declarations_of_two_roles_are_merged() {
    let cluster = Cluster::new("x")
        .hosts(host("a").role(MotdOne).role(NeedsCurl))
        .build()
        .unwrap();
    let compiled = cluster.compile().unwrap();
    assert_eq!(resource_order(&compiled), ["package[curl]", "file[/etc/motd]"]);
    let id: ResourceId = "package[curl]".parse().unwrap();
    assert_eq!(compiled.hosts[0].provenance.declared[&id].also.len(), 1);
}

const ALWAYS_FALSE: Key<bool> = Key::new("compile.never").default(|| false);

#[test]
fn dangling_reference_error_suggests_a_cause() {
    let text = compile_errors(|cx| {
        cx.add(package("mesos"));
        cx.add(file("/x").after(resource::<Package>("meso")));
    });
    assert!(
        text.contains("[dangling-reference] a: file[/x]: depends on package[meso], which is not declared")
            && text.contains("did you mean `mesos`?")
            && text.contains("declared at")
            && text.contains("catalogs.rs:"),
        "{text}"
    );

    let text = compile_errors(|cx| {
        cx.add_when(ALWAYS_FALSE, package("mesos"));
        cx.add(file("/x").after(resource::<Package>("mesos")));
    });
    assert!(
        text.contains("it is excluded because `compile.never` is false"),
        "{text}"
    );
}

#[test]
fn resource_handle_of_another_host_is_an_error() {
    use std::sync::Mutex;
    let first_handle = Arc::new(Mutex::new(None));
    let recipe = Recipe(Arc::new(move |cx: &mut Cx<'_>| {
        let mut first_handle = first_handle.lock().unwrap();
        let handle = *first_handle.get_or_insert_with(|| cx.add(file("/a")));
        cx.add(file("/b").after(handle));
    }));
    let cluster = Cluster::new("x")
        .hosts(hosts("a[0-1]").role(RecipeRole { recipe }))
        .build()
        .unwrap();
    let text = cluster.compile().unwrap_err().to_string();
    assert!(text.contains("[foreign-handle] a1: file[/b]"), "{text}");
}

#[derive(Debug, Clone, PartialEq)]
struct ServerAddress(String);
impl Endpoint for ServerAddress {}

#[derive(Role, Clone)]
#[role(name = "server")]
struct ServerRole {
    port: u16,
}

impl Declares for ServerRole {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(NeedsCurl);
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let client = ServerAddress(format!("{}:{}", cx.addr()?, self.port));
        cx.expose(client);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let peers: Vec<String> = cx
            .hosts_with::<Self>()
            .iter()
            .map(|peer| peer.name().to_string())
            .collect();
        cx.add(file("/etc/peers").content(peers.join(",")));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "client")]
struct ClientRole;

impl Declares for ClientRole {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(NeedsCurl);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let servers: Vec<String> = cx
            .endpoints::<ServerAddress>()
            .into_iter()
            .map(|(_, client)| client.0)
            .collect();
        cx.add(file("/etc/servers").content(servers.join(",")));
        if let Some(ServerAddress(own)) = cx.endpoint_here() {
            cx.add(file("/etc/server-here").content(own));
        }
        Ok(())
    }
}

#[test]
fn roles_find_endpoints_and_peers() {
    let cluster = Cluster::new("x")
        // Declare the client host before the server hosts. The client must still find the servers' endpoints, because
        // the compiler collects all endpoints before any role declares resources.
        .hosts(host("client").role(ClientRole))
        .hosts(
            hosts("server[1-2]")
                .addrs(["10.0.0.1", "10.0.0.2"])
                .role(ServerRole { port: 2181 }),
        )
        .hosts_matching("server2", |host| host.role(ClientRole))
        .build()
        .unwrap();
    let compiled = cluster.compile().unwrap();
    let text = |host: &str, path: &str| {
        compiled
            .host(host)
            .unwrap()
            .catalog
            .get::<File>(path)
            .unwrap()
            .text()
            .unwrap()
    };
    assert_eq!(text("client", "/etc/servers"), "10.0.0.1:2181,10.0.0.2:2181");
    assert_eq!(text("server2", "/etc/peers"), "server1,server2");
    assert_eq!(text("server2", "/etc/server-here"), "10.0.0.2:2181");
    assert!(!compiled.host("client").unwrap().catalog.has::<File>("/etc/server-here"));
    assert!(compiled.host("client").unwrap().catalog.has::<Package>("curl"));
}

#[test]
fn role_assigned_twice_must_have_equal_settings() {
    let cluster = Cluster::new("x")
        .hosts(
            host("a")
                .addr("10.0.0.1")
                .role(ServerRole { port: 1 })
                .role(ServerRole { port: 2 }),
        )
        .build()
        .unwrap();
    let text = cluster.compile().unwrap_err().to_string();
    assert!(
        text.contains("[unequal-roles] a: role server is assigned twice with different settings"),
        "{text}"
    );
    assert_eq!(text.matches("catalogs.rs:").count(), 2, "{text}");
    let same = Cluster::new("x")
        .hosts(
            host("a")
                .addr("10.0.0.1")
                .role(ServerRole { port: 1 })
                .role(ServerRole { port: 1 }),
        )
        .build()
        .unwrap();
    assert_eq!(same.compile().unwrap().hosts[0].provenance.roles.len(), 2);
}

#[test]
fn compilation_is_deterministic() {
    let make = || {
        Cluster::new("x")
            .hosts(
                hosts("server[1-3]")
                    .addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"])
                    .role(ServerRole { port: 2181 })
                    .role(MotdOne),
            )
            .build()
            .unwrap()
            .compile()
            .unwrap()
    };
    let bytes = |compiled: &Compiled| -> Vec<String> {
        compiled
            .hosts
            .iter()
            .map(|host| host.catalog.to_canonical_json().unwrap())
            .collect()
    };
    let (one, two) = (make(), make());
    assert_eq!(bytes(&one), bytes(&two));
    assert_eq!(one, two);
    for host in &one.hosts {
        let json = host.catalog.to_canonical_json().unwrap();
        let back: Catalog = serde_json::from_str(&json).unwrap();
        assert_eq!(back, host.catalog);
        assert!(!json.contains("catalogs.rs"), "the catalog contains source locations");
    }
}

#[test]
fn invalid_names_are_reported_with_locations() {
    for (name, message) in [
        (
            "CRON",
            "invalid package name \"CRON\": expected at least two lower-case",
        ),
        ("x_y", "invalid package name \"x_y\": "),
        ("a b", "invalid package name \"a b\": "),
        ("-y", "invalid package name \"-y\": "),
    ] {
        let line = line!() + 2;
        let text = compile_errors(move |cx| {
            cx.add(package(name));
        });
        assert_eq!(
            text.lines().next().unwrap().split(message).next(),
            Some(format!("[invalid-value] a: package[{name}]: ").as_str()),
            "{text}"
        );
        assert!(
            text.contains(&format!("\n  declared at tests/it/compile/catalogs.rs:{line}")),
            "{text}"
        );
    }
    let text = compile_errors(|cx| {
        cx.add(package("cron").version("1-"));
    });
    assert!(
        text.contains("package[cron]: invalid package version \"1-\": "),
        "{text}"
    );
    let text = compile_errors(|cx| {
        cx.add(user("Bad Name"));
    });
    assert!(
        text.starts_with("[invalid-value] a: user[Bad Name]: invalid user or group name \"Bad Name\": expected"),
        "{text}"
    );
    let compiled = compile(|cx| {
        cx.add(package("g++"));
        cx.add(package("libc6:i386"));
    });
    assert_eq!(resource_order(&compiled), ["package[g++]", "package[libc6:i386]"]);
}

#[test]
fn panic_in_a_role_is_reported_as_an_error() {
    let line = line!() + 3;
    let text = compile_errors(|cx| {
        cx.add(package("CRON"));
        cx.add(file("/etc/os").content(cx.os().map(Os::to_string).expect("the system is known")));
    });
    let expected = [
        "[failed-declaration] a: role test-recipe panicked: the system is known".to_owned(),
        format!("  panicked at tests/it/compile/catalogs.rs:{line}"),
        "  role assigned at tests/it/compile/catalogs.rs:".to_owned(),
    ];
    for part in expected {
        assert!(text.contains(&part), "missing `{part}` in:\n{text}");
    }
    assert!(text.contains("invalid package name \"CRON\""), "{text}");
}

/// For speed, `to_canonical_json` serializes a catalog entry by entry. The result must be the same as when the whole
/// catalog is serialized at once.
#[test]
fn canonical_json_has_sorted_keys() {
    let mut refreshes = 0;
    for (name, cluster, _) in crate::examples::EXAMPLES {
        for mut host in cluster().unwrap().compile().unwrap().hosts {
            if let Some(first) = host.catalog.entries.first_mut() {
                first.retry = Some(mesos_iac::model::Retry {
                    times: 3,
                    pause: mesos_iac::HumanDuration(std::time::Duration::from_secs(2)),
                });
            }
            refreshes += host
                .catalog
                .entries
                .iter()
                .filter(|entry| !entry.refresh_on.is_empty())
                .count();
            // Canonical JSON has sorted keys. `serde_json::Value` sorts its keys too, so it provides the expected text.
            let expected = serde_json::to_value(&host.catalog).unwrap().to_string();
            assert_eq!(host.catalog.to_canonical_json().unwrap(), expected, "{name}");
        }
    }
    assert!(refreshes > 10);
}

#[test]
fn option_may_follow_a_dependency() {
    let usual = cluster(|cx| {
        let installed = cx.add(package("nginx"));
        let config = cx.add(file("/etc/a").content("a").mode(0o600).after(installed));
        cx.add(service("nginx").enabled().running().restart_on(config));
        cx.add(command(["true"]).refresh_only().user("www-data").rerun_on(config));
    });
    let late = cluster(|cx| {
        let installed = cx.add(package("nginx"));
        let config = cx.add(file("/etc/a").after(installed).content("a").mode(0o600));
        cx.add(service("nginx").restart_on(config).enabled().running());
        cx.add(command(["true"]).refresh_only().rerun_on(config).user("www-data"));
    });
    assert_eq!(snapshot_of(&late), snapshot_of(&usual));
}

#[test]
fn list_holds_handles_of_several_kinds() {
    let compiled = compile(|cx| {
        let mut inputs: Vec<Handle> = vec![cx.add(packages(["acl", "bc"])).into()];
        inputs.push(cx.add(file("/etc/a")).into());
        cx.add(file("/srv/last").after(inputs));
    });
    let found = direct_dependencies_of(&compiled, "file[/srv/last]");
    for id in ["package[acl]", "package[bc]", "file[/etc/a]"] {
        assert!(found.iter().any(|(on, _)| on == id), "{found:?}");
    }
}

#[test]
fn content_takes_text_and_secrets() {
    let secret: Secret = Secret::from_env("WORD");
    let content = Content::text("a").and("=").and(&secret).and(String::from("\n"));
    assert_eq!(content.to_string(), "a=«env:WORD»\n");
}

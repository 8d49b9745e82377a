//! Tests dependencies on whole roles and stages. Covers the order of resources, the number of graph edges, and the
//! effect of failures.

use crate::compile::catalogs::{Recipe, RecipeRole, compile, compile_errors, direct_dependencies_of, resource_order};
use mesos_iac::converge::{Event, Outcome, RefreshOutcome};
use mesos_iac::plan::{Because, Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::FakeHost;
use mesos_iac::{Compiled, CompiledHost, Ledger, Reason, ResourceId};

#[derive(Role, Clone)]
#[role(name = "java")]
#[resource(package("openjdk"))]
struct Java;

#[derive(Role, Clone)]
#[role(name = "zoo")]
#[include(Java)]
#[resource(package("zookeeperd"))]
#[resource(file("/srv/zoo").content("zoo\n"))]
struct Zoo;

#[derive(Role, Clone)]
#[role(name = "node")]
#[include(Java)]
#[resource(file("/srv/one").content("one\n").after(role::<Zoo>()))]
#[resource(file("/srv/two").content("two\n"))]
struct Node;

/// Role whose resources depend on all resources of the role [`Zoo`].
#[derive(Role, Clone)]
#[role(name = "late")]
struct AfterZoo;

impl Declares for AfterZoo {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Java);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/srv/late").content("late\n"));
        cx.add(package("zookeeperd"));
        cx.after(role::<Zoo>());
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "hollow")]
#[resource(file("/srv/hollow"), when = { ALWAYS_FALSE })]
struct EmptyRole;

const ALWAYS_FALSE: Key<bool> = Key::new("ordering.never").default(|| false);

fn cluster_with_hosts(host: impl Into<Hosts>) -> Cluster {
    Cluster::new("x").hosts(host).build().unwrap()
}

/// Returns whether the resource `then` depends on the resource `first`, directly or indirectly.
fn comes_before(compiled: &Compiled, first: &str, then: &str) -> bool {
    let catalog = &compiled.hosts[0].catalog;
    let (first, then): (ResourceId, ResourceId) = (first.parse().unwrap(), then.parse().unwrap());
    let mut remaining = vec![then];
    while let Some(id) = remaining.pop() {
        let entry = catalog.entry(&id).unwrap();
        if entry.after.iter().any(|edge| edge.on == first) {
            return true;
        }
        remaining.extend(entry.after.iter().map(|edge| edge.on.clone()));
    }
    false
}

fn edge_count(compiled: &Compiled) -> usize {
    let entries = &compiled.hosts[0].catalog.entries;
    entries.iter().map(|entry| entry.after.len()).sum()
}

#[test]
fn role_dependency_covers_included_roles() {
    let compiled = cluster_with_hosts(host("a").role(Node).role(Zoo)).compile().unwrap();
    for first in ["package[openjdk]", "package[zookeeperd]", "file[/srv/zoo]"] {
        assert!(comes_before(&compiled, first, "file[/srv/one]"), "{first}");
        assert!(!comes_before(&compiled, first, "file[/srv/two]"), "{first}");
    }
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/srv/one]"),
        [("anchor[end of role it.zoo]".to_owned(), Reason::Declared)]
    );
    let catalog = &compiled.hosts[0].catalog;
    assert_eq!((catalog.entries.len(), catalog.resources().count()), (6, 5));
}

#[test]
fn role_dependency_skips_shared_resources() {
    let compiled = cluster_with_hosts(host("a").role(AfterZoo).role(Zoo))
        .compile()
        .unwrap();
    assert!(comes_before(&compiled, "file[/srv/zoo]", "file[/srv/late]"));
    assert!(comes_before(&compiled, "package[openjdk]", "file[/srv/late]"));
    // The resources of `AfterZoo` wait for all resources of `Zoo`. But the packages `zookeeperd` and `openjdk` must be
    // exempt, or each would wait for itself: both roles declare `zookeeperd`, and both include the role that declares
    // `openjdk`.
    assert!(!comes_before(&compiled, "file[/srv/zoo]", "package[zookeeperd]"));
    assert!(!comes_before(&compiled, "file[/srv/zoo]", "package[openjdk]"));
}

#[test]
fn after_attribute_applies_to_the_whole_role() {
    #[derive(Role, Clone)]
    #[role(name = "lines")]
    #[after(role::<Zoo>())]
    #[after(role::<EmptyRole>(), when = { ALWAYS_FALSE })]
    #[resource(file("/srv/a"))]
    #[resource(file("/srv/b"))]
    struct RoleWithAfterAttributes;

    let compiled = cluster_with_hosts(host("a").role(RoleWithAfterAttributes).role(Zoo))
        .compile()
        .unwrap();
    for then in ["file[/srv/a]", "file[/srv/b]"] {
        assert!(comes_before(&compiled, "file[/srv/zoo]", then), "{then}");
    }
}

#[test]
fn ordering_before_a_role_ignores_included_roles() {
    #[derive(Role, Clone)]
    #[role(name = "early")]
    #[resource(file("/srv/early").before(role::<Zoo>()))]
    struct BeforeZoo;

    let compiled = cluster_with_hosts(host("a").role(Zoo).role(BeforeZoo))
        .compile()
        .unwrap();
    assert!(comes_before(&compiled, "file[/srv/early]", "file[/srv/zoo]"));
    assert!(comes_before(&compiled, "file[/srv/early]", "package[zookeeperd]"));
    assert!(!comes_before(&compiled, "file[/srv/early]", "package[openjdk]"));
}

#[test]
fn stage_dependency_covers_nested_stages() {
    let compiled = compile(|cx| {
        let base = cx.stage("base", |cx| {
            cx.add(file("/srv/a"));
            cx.stage("inner", |cx| cx.add(file("/srv/b")));
        });
        cx.stage("settings", |cx| {
            cx.add(file("/srv/c"));
            cx.after(base);
            cx.add(file("/srv/d"));
        });
        cx.add(file("/srv/e").after(base));
        cx.add(file("/srv/f"));
    });
    for then in ["file[/srv/c]", "file[/srv/d]", "file[/srv/e]"] {
        for first in ["file[/srv/a]", "file[/srv/b]"] {
            assert!(comes_before(&compiled, first, then), "{first} {then}");
        }
    }
    let resources: Vec<String> = resource_order(&compiled)
        .into_iter()
        .filter(|id| id.starts_with("file"))
        .collect();
    assert_eq!(
        resources,
        ["a", "b", "c", "d", "e", "f"].map(|name| format!("file[/srv/{name}]")),
        "anchors preserve the order of declaration"
    );
    assert_eq!(
        direct_dependencies_of(&compiled, "anchor[end of stage base of role it.test-recipe]"),
        ["a", "b"].map(|name| (format!("file[/srv/{name}]"), Reason::Declared))
    );
}

#[test]
fn stage_returns_the_result_of_its_block() {
    let compiled = compile(|cx| {
        let stage = cx.stage("one", |cx| cx.add(file("/srv/a")));
        let empty = cx.stage("empty", |_| ());
        cx.add(file("/srv/b").after((stage.out, empty)));
    });
    assert_eq!(
        direct_dependencies_of(&compiled, "file[/srv/b]"),
        [("file[/srv/a]".to_owned(), Reason::Declared)]
    );
}

#[test]
fn role_can_depend_on_its_own_resources() {
    let compiled = compile(|cx| {
        cx.add(file("/srv/a"));
        let first = cx.add(file("/srv/b"));
        let other = cx.add(file("/srv/c"));
        cx.after((first, other));
    });
    assert_eq!(resource_order(&compiled).last().unwrap(), "file[/srv/a]");
    assert!(comes_before(&compiled, "file[/srv/c]", "file[/srv/a]"));
    assert!(!comes_before(&compiled, "file[/srv/c]", "file[/srv/b]"));
}

#[test]
fn stage_dependency_adds_one_edge_per_resource() {
    let compiled = compile(|cx| {
        let first = cx.stage("first", |cx| {
            for number in 0..1000 {
                cx.add(file(format!("/srv/a{number}")));
            }
        });
        cx.stage("then", |cx| {
            cx.after(first);
            for number in 0..1000 {
                cx.add(file(format!("/srv/b{number}")));
            }
        });
    });
    assert!(comes_before(&compiled, "file[/srv/a999]", "file[/srv/b0]"));
    assert_eq!(edge_count(&compiled), 1000 + 1 + 1000);
}

#[test]
fn dependency_on_missing_role_is_rejected() {
    let line = line!() + 2;
    let text = compile_errors(|cx| {
        cx.add(file("/srv/a").after(role::<Zoo>()));
    });
    assert_eq!(
        text,
        format!(
            "[dangling-reference] a: file[/srv/a]: depends on role Zoo, which this host does not have\n  \
             declared at tests/it/compile/ordering.rs:{line}\n  \
             hint: add the role to the host, or use `role::<…>().if_any()` if the role is optional"
        )
    );
    let compiled = compile(|cx| {
        cx.add(file("/srv/a").after(role::<Zoo>().if_any()));
        cx.after(role::<Zoo>().if_any());
    });
    assert_eq!(edge_count(&compiled), 0);
}

#[test]
fn error_about_empty_role_shows_its_condition() {
    #[derive(Role, Clone)]
    #[role(name = "hopeful")]
    #[resource(file("/srv/hopeful").after(role::<EmptyRole>()))]
    struct AfterEmptyRole;

    let problems = cluster_with_hosts(host("a").role(EmptyRole).role(AfterEmptyRole))
        .compile()
        .unwrap_err();
    let text = problems.to_string();
    for part in [
        "[dangling-reference] a: file[/srv/hopeful]: depends on role hollow, which declares nothing on this host",
        "\n  role hollow assigned at tests/it/compile/ordering.rs:",
        "\n  condition at tests/it/compile/ordering.rs:",
        "\n  declared at tests/it/compile/ordering.rs:",
        "hint: the resources of the role are excluded because `ordering.never` is false",
    ] {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
    assert_eq!(problems.len(), 1, "{text}");
}

#[test]
fn cycle_error_shows_roles_stages_and_locations() {
    #[derive(Role, Clone)]
    #[role(name = "hen")]
    #[resource(file("/srv/hen").after(role::<Egg>()))]
    struct Hen;

    #[derive(Role, Clone)]
    #[role(name = "egg")]
    struct Egg;

    impl Declares for Egg {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.after(role::<Hen>());
            cx.add(file("/srv/egg"));
            Ok(())
        }
    }

    let text = cluster_with_hosts(host("a").role(Hen).role(Egg))
        .compile()
        .unwrap_err()
        .to_string();
    for part in [
        "[cycle] a: dependency cycle: file[/srv/hen] after all of role egg after file[/srv/egg] after all of role hen after file[/srv/hen]",
        "\n  file[/srv/hen] declared at tests/it/compile/ordering.rs:",
        "\n  role egg assigned at tests/it/compile/ordering.rs:",
        "\n  file[/srv/egg] declared at tests/it/compile/ordering.rs:",
        "\n  dependency of role egg at tests/it/compile/ordering.rs:",
        "\n  role hen assigned at tests/it/compile/ordering.rs:",
    ] {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }

    let text = compile_errors(|cx| {
        let inner = cx.stage("inner", |cx| {
            cx.add(file("/srv/a").after(resource::<File>("/srv/b")));
        });
        cx.add(file("/srv/b").after(inner));
    });
    let cycle = "file[/srv/a] after file[/srv/b] after all of stage inner of role test-recipe after file[/srv/a]";
    assert!(text.contains(cycle), "{text}");
}

#[test]
fn role_cannot_depend_on_itself() {
    let text = compile_errors(|cx| {
        cx.add(file("/srv/a"));
        cx.after(role::<RecipeRole>());
    });
    assert!(
        text.contains(
            "[cycle] a: role test-recipe depends on itself: it waits for role test-recipe, which contains all of \
             its resources"
        ),
        "{text}"
    );
    let text = compile_errors(|cx| {
        cx.add(file("/srv/a").after(role::<RecipeRole>()));
    });
    assert!(
        text.contains("file[/srv/a] after all of role test-recipe after file[/srv/a]"),
        "{text}"
    );
}

#[test]
fn invalid_stage_names_are_rejected() {
    let text = compile_errors(|cx| {
        cx.stage("base", |_| ());
        cx.stage("base", |_| ());
    });
    assert!(
        text.contains("[duplicate-name] a: role test-recipe has two stages named base"),
        "{text}"
    );
    assert_eq!(
        text.matches("stage at tests/it/compile/ordering.rs:").count(),
        2,
        "{text}"
    );
    let text = compile_errors(|cx| {
        cx.stage("\u{1b}[2J", |_| ());
    });
    assert!(
        text.contains("[invalid-value] a: invalid stage name in role test-recipe"),
        "{text}"
    );
}

#[test]
fn stage_of_another_host_is_rejected() {
    use std::sync::Mutex;
    let saved = Mutex::new(None);
    let recipe = Recipe::new(move |cx: &mut Cx<'_>| {
        let mut saved = saved.lock().unwrap();
        let stage = *saved.get_or_insert_with(|| cx.stage("one", |_| ()));
        cx.add(file("/b").after(stage));
    });
    let text = cluster_with_hosts(hosts("a[0-1]").role(RecipeRole { recipe }))
        .compile()
        .unwrap_err()
        .to_string();
    assert!(text.contains("[foreign-handle] a1: file[/b]"), "{text}");
}

/// Compiles a definition with two stages. The first fails when applied, because it writes a file into a missing
/// directory. The second depends on the first.
fn compile_with_failing_stage() -> Compiled {
    compile(|cx| {
        let base = cx.stage("base", |cx| {
            cx.add(file("/srv/fine").content("fine\n"));
            cx.add(file("/nowhere/broken").content("broken\n"));
        });
        cx.stage("then", |cx| {
            cx.after(base);
            cx.add(file("/srv/skipped").content("skipped\n"));
            cx.add(
                command(["true"])
                    .name("held")
                    .refresh_only()
                    .rerun_on(resource::<File>("/srv/fine")),
            );
        });
        cx.add(file("/srv/independent").content("independent\n"));
    })
}

fn host_with_existing_file() -> FakeSystem {
    let taken = AbsPath::new("/srv/taken").unwrap();
    FakeSystem::new().with_file(&taken, "a file\n")
}

#[test]
fn failure_skips_only_dependent_resources() {
    let compiled = compile_with_failing_stage();
    let mut fake = FakeHost::with_system(host_with_existing_file());
    let summary = fake.converge(&compiled.hosts[0]);
    assert_eq!((summary.failed, summary.skipped, summary.changed), (1, 2, 2));
    let broken: ResourceId = "file[/nowhere/broken]".parse().unwrap();
    let mut finished = 0;
    for event in fake.events() {
        match event {
            Event::RunStarted { resources } => assert_eq!(*resources, 5),
            Event::ResourceFinished { id, outcome, .. } => {
                finished += 1;
                assert_ne!(id.kind.as_str(), "core.anchor");
                if let Outcome::Skipped { because } = outcome {
                    assert_eq!(because, &broken, "{id}");
                }
            }
            Event::RefreshFinished { outcome, .. } => {
                assert_eq!(
                    outcome,
                    &RefreshOutcome::Held {
                        because: broken.clone()
                    }
                );
            }
            _ => {}
        }
    }
    assert_eq!(finished, 5);
    assert_eq!(fake.system().text("/srv/skipped"), None);
    assert_eq!(fake.system().text("/srv/independent").as_deref(), Some("independent\n"));
}

#[test]
fn failed_refresh_postpones_dependent_refreshes() {
    let compiled = compile(|cx| {
        let cause = cx.add(file("/srv/cause").content("cause\n"));
        let rerun = |name: &str| command(["reread", name]).name(name).refresh_only();
        let first = cx.stage("first", |cx| {
            cx.add(rerun("fails").rerun_on(cause));
        });
        cx.add(rerun("held").rerun_on(cause).after(first));
        cx.add(rerun("done").rerun_on(cause));
    });
    let answers = [("fails", 1), ("held", 0), ("done", 0)];
    let system = answers
        .into_iter()
        .fold(host_with_existing_file(), |system, (name, status)| {
            system.with_command(["reread", name], status)
        });
    let mut fake = FakeHost::with_system(system);
    fake.converge(&compiled.hosts[0]);
    let outcome_of = |wanted: &str| {
        let outcome = |event: &Event| match event {
            Event::RefreshFinished { target, outcome, .. } if target.key == wanted => Some(outcome.clone()),
            _ => None,
        };
        fake.events().iter().find_map(outcome)
    };
    assert!(matches!(outcome_of("fails"), Some(RefreshOutcome::Failed(_))));
    let because = "command[fails]".parse().unwrap();
    assert_eq!(outcome_of("held"), Some(RefreshOutcome::Held { because }));
    assert_eq!(outcome_of("done"), Some(RefreshOutcome::Done));
}

#[test]
fn plan_follows_dependencies_on_stages() {
    let planned = |host: &CompiledHost, id: &str| {
        let plan = plan(&host.catalog, &host_with_existing_file(), &Ledger::default());
        let id: ResourceId = id.parse().unwrap();
        assert!(
            plan.resources
                .iter()
                .all(|planned| planned.id.kind.as_str() != "core.anchor")
        );
        plan.resources
            .into_iter()
            .find(|planned| planned.id == id)
            .unwrap()
            .planned
    };
    assert_eq!(
        planned(&compile_with_failing_stage().hosts[0], "file[/srv/skipped]"),
        Planned::Skipped {
            because: "file[/nowhere/broken]".parse().unwrap()
        }
    );
    let compiled = compile(|cx| {
        let base = cx.stage("base", |cx| {
            cx.add(file("/srv/fine").content("fine\n"));
            cx.add(command(["mkdir", "-p"]).name("make").creates("/srv/made"));
        });
        cx.add(file("/elsewhere/x").content("x\n").after(base));
        cx.add(symlink("/srv/taken", "/srv/fine").after(base));
    });
    let because = |id: &str| Because::Upstream(id.parse().unwrap());
    let Planned::Unknown { because: found, .. } = planned(&compiled.hosts[0], "file[/elsewhere/x]") else {
        panic!("the command may create the directory");
    };
    assert_eq!(found, because("command[make]"));
    let Planned::Unknown { because: found, .. } = planned(&compiled.hosts[0], "symlink[/srv/taken]") else {
        panic!("the command may remove the file");
    };
    assert!(
        [because("command[make]"), because("file[/srv/fine]")].contains(&found),
        "{found}"
    );
}

#[test]
fn any_resource_of_a_role_can_trigger_a_restart() {
    #[derive(Role, Clone)]
    #[role(name = "daemon")]
    #[resource(service("zoo").running().restart_on(role::<Zoo>()))]
    struct Daemon;

    let compiled = cluster_with_hosts(host("a").role(Zoo).role(Daemon)).compile().unwrap();
    let id: ResourceId = "service[zoo]".parse().unwrap();
    let entry = compiled.hosts[0].catalog.entry(&id).unwrap();
    let causes: Vec<String> = entry.refresh_on.iter().map(|on| on.on.to_string()).collect();
    assert_eq!(causes, ["file[/srv/zoo]", "package[openjdk]", "package[zookeeperd]"]);
}

#[test]
fn catalog_with_anchors_survives_serialization() {
    let catalog = &compile_with_failing_stage().hosts[0].catalog;
    let parsed: Catalog = serde_json::from_str(&catalog.to_canonical_json().unwrap()).unwrap();
    assert_eq!(&parsed, catalog);
}

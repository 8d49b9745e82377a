//! Tests `amend`, `replace` and `without`.

use super::{MAIN, Mail, Quota, assert_rejected, cluster, compile, mail, part, quota, text_of, triggers};
use crate::repository::rules::rust_files;
use crate::support::repository;
use mesos_iac::ResourceId;
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[test]
fn amendments_keep_restarts_and_appear_in_snapshots() {
    let amended = cluster(
        mail()
            .amend(file(MAIN), |file| file.content("ours\n"), "we use a relay")
            .amend(service("postfix"), |service| service.disabled().stopped(), "standby")
            .amend(
                command(["postmap", "x"]),
                |command| command.user("postfix"),
                "not as root",
            )
            .amend(cron_job("queue"), |job| job.schedule("@hourly"), "busy")
            .amend(
                quota(None),
                |quota| Quota {
                    limit: Some(5),
                    ..quota
                },
                "small disk",
            )
            .replace(package("htop").absent(), "policy"),
    );
    let compiled = amended.compile().unwrap();
    assert_eq!(text_of(&compiled, 0), "ours\n");
    assert_eq!(
        triggers(&compiled, "postfix"),
        ["command[postmap x]", "file[/etc/postfix/main.cf]"]
    );
    let snapshot = crate::support::snapshot_of(&amended);
    for line in [
        "package[htop]\n  present false\n  replaced by the host (present): policy",
        "running false\n  amended by the host (enabled, running): standby",
        "user postfix\n  amended by the host (user): not as root",
        "amended by the host (content): busy",
        "amended by the host (limit): small disk",
    ] {
        assert!(snapshot.contains(line), "{line}\n{snapshot}");
    }
}

#[test]
fn amended_builder_derives_defaults_and_checks_options() {
    let compiled = compile(mail().amend(file(MAIN), |file| file.content(Secret::from_env("KEY")), "r"));
    assert_eq!(
        compiled.hosts[0].catalog.get::<File>(MAIN).unwrap().attributes().mode,
        Some(Mode::SECRET)
    );
    assert_rejected(
        mail().amend(service("postfix"), mesos_iac::ServiceBuilder::masked, "r"),
        "masked unit",
    );
}

#[test]
fn dropped_resource_keeps_its_place_in_the_order() {
    let chain = part("chain", |cx| {
        let first = cx.add(file("/etc/z").content("x").after(resource::<Package>("htop")));
        let middle = cx.add(file("/etc/middle").content("x").after(first));
        cx.add(file("/etc/a").content("x").after(middle));
        cx.add(service("x").running().restart_on(resource::<File>("/etc/middle")));
    });
    let hosts = || {
        mail()
            .role(chain.clone())
            .without(file("/etc/middle"), "r")
            .without(package("htop"), "r")
    };
    assert!(triggers(&compile(hosts()), "x").is_empty());
    let changes = FakeCluster::new(&cluster(hosts())).unwrap().apply().changes();
    let position = |name: &str| changes.iter().position(|change| change.contains(name));
    assert!(
        position("/etc/z").unwrap() < position("/etc/a]").unwrap(),
        "{changes:?}"
    );
    assert_eq!((position("middle"), position("htop")), (None, None));
}

#[derive(Role, Clone)]
#[role(name = "wrapper", instance = 0)]
struct Wrapper(&'static str);

impl Declares for Wrapper {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        let text = self.0;
        match text {
            "outer" => cx.include(Self("inner")),
            "stranger" => {}
            _ => cx.include(Mail),
        }
        cx.amend(file(MAIN), move |file| file.content(text), "r");
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

#[test]
fn narrower_scope_wins() {
    let set = |text: &'static str| move |file: mesos_iac::kinds::FileBuilder| file.content(text);
    let cluster = Cluster::new("composition")
        .amend(file(MAIN), set("cluster"), "r")
        .appliance(
            appliance("mail")
                .role(Wrapper("role"))
                .amend(file(MAIN), set("appliance"), "r"),
        )
        .environment(attributes_of("staging").amend(file(MAIN), set("environment"), "r"))
        .hosts(host("a").role(Wrapper("role")))
        .hosts(host("b").appliance("mail"))
        .hosts(host("c").appliance("mail").environment("staging"))
        .hosts(
            host("d")
                .appliance("mail")
                .environment("staging")
                .amend(file(MAIN), set("host"), "r"),
        )
        .hosts(host("without-mail"));
    let compiled = cluster.build().unwrap().compile().unwrap();
    assert_eq!(
        [0, 1, 2, 3].map(|host| text_of(&compiled, host)),
        ["cluster", "appliance", "environment", "host"]
    );
}

#[test]
fn roles_amend_only_what_they_include_and_must_agree() {
    assert_eq!(text_of(&compile(host("one").role(Wrapper("outer"))), 0), "outer");
    assert_rejected(mail().role(Wrapper("stranger")), "no included role declares it");
    let rivals = || host("one").role(Wrapper("a")).role(Wrapper("b"));
    assert_rejected(rivals(), "amend it in different ways");
    assert_eq!(
        text_of(&compile(rivals().amend(file(MAIN), |file| file.content("c"), "r")), 0),
        "c"
    );
}

#[test]
fn definition_settles_a_drop_against_a_change() {
    #[derive(Role, Clone)]
    #[role(name = "dropper")]
    struct Dropper;

    impl Declares for Dropper {
        fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
            cx.include(Mail);
            cx.without(file(MAIN), "r");
            Ok(())
        }

        fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
            Ok(())
        }
    }

    for rivals in [
        host("one").role(Dropper).role(Wrapper("a")),
        host("one").role(Wrapper("a")).role(Dropper),
    ] {
        assert!(cluster(rivals.clone()).compile().is_err());
        assert_eq!(
            text_of(&compile(rivals.clone().replace(file(MAIN).content("c"), "r")), 0),
            "c"
        );
        assert!(
            !compile(rivals.without(file(MAIN), "r")).hosts[0]
                .catalog
                .has::<File>(MAIN)
        );
    }
}

/// A builder of the released API: it borrows, and is not `Clone`.
#[test]
fn custom_builder_can_be_replaced_but_not_amended() {
    struct Borrowing<'a>(&'a str);

    impl Declare for Borrowing<'_> {
        type Out = Quota;

        fn identity(&self) -> Result<ResourceId> {
            Ok(ResourceId::new("composition.quota", self.0)?)
        }

        fn build(self, _: &HostView<'_>) -> Result<Quota> {
            Ok(quota(None))
        }
    }

    let hosts = || host("one").role(part("own", |cx| cx.add(Borrowing(&String::from("mail")))));
    assert_rejected(hosts().amend(quota(None), |quota| quota, "r"), "its builder `Borrowing");
    let compiled = compile(hosts().replace(quota(Some(1)), "r"));
    assert_eq!(compiled.hosts[0].catalog.get::<Quota>("mail").unwrap().limit, Some(1));
}

#[test]
fn bad_amendments_are_rejected() {
    assert_rejected(
        mail().without(package("htpo"), "r"),
        r#"did you mean package[htop]? Select it as its role declares it, with `package("htop")`"#,
    );
    assert_rejected(
        mail().without(directory(MAIN), "r"),
        r#"with `file("/etc/postfix/main.cf")`"#,
    );
    assert_rejected(mail().without(package("htop"), " "), "missing reason");
    assert_rejected(
        mail().amend(package("htop").version("1"), |it| it, "r"),
        "sets `version`, but only selects",
    );
    assert_rejected(
        mail().amend(file(MAIN).mode(0o600), |it| it, "r"),
        "sets `mode`, but only selects",
    );
    assert_rejected(
        mail().amend(file("/etc/cron.d/queue"), |file| file.mode(0o600), "r"),
        "declared with `cron_job(…)`",
    );
    assert_rejected(
        mail().amend(package("htop"), |_| package("btop"), "r"),
        "cannot turn it into",
    );
    assert_rejected(
        mail()
            .without(package("htop"), "r")
            .amend(package("htop"), mesos_iac::PackageBuilder::held, "r"),
        "an earlier `without` drops",
    );
}

#[test]
fn amendment_adds_triggers_and_keeps_the_others() {
    let tls = part("tls", |cx| cx.add(file("/etc/tls.pem").content("x")));
    let reloading = |path: &'static str| {
        let hosts = mail().role(tls.clone());
        hosts.amend(
            service("postfix"),
            move |it| it.reload_on(resource::<File>(path)),
            "renewals",
        )
    };
    let compiled = compile(reloading("/etc/tls.pem"));
    assert_eq!(triggers(&compiled, "postfix").len(), 3);
    let snapshot = crate::support::snapshot_of(&cluster(reloading("/etc/tls.pem")));
    assert!(
        snapshot.contains("running true\n  amended by the host (triggers): renewals"),
        "{snapshot}"
    );
    assert_rejected(
        reloading("/etc/tsl.pem"),
        "amended at tests/it/model/composition/amendments.rs",
    );
}

#[test]
fn amendment_reaches_into_false_blocks() {
    const HAS_FILTER: Key<bool> = Key::new("has_filter").default(|| false);
    const LICENSE: Key<String> = Key::new("filter_license");
    let filter = part("filter", |cx| {
        cx.when(HAS_FILTER, |cx| {
            cx.when(HAS_FILTER, |cx| cx.add(package("rspamd")));
            let license = cx.get(LICENSE)?;
            cx.add(file("/etc/license").content(license));
            Ok(())
        })
    });
    let hosts = || host("one").role(filter.clone());
    let pinned = || hosts().amend(package("rspamd"), |it| it.version("3.4"), "r");
    assert_eq!(compile(pinned()).hosts[0].catalog.entries.len(), 0);
    let compiled = compile(pinned().set(HAS_FILTER, true).set(LICENSE, "x"));
    assert_eq!(
        compiled.hosts[0].catalog.get::<Package>("rspamd").unwrap().version(),
        Some("3.4")
    );
    assert_rejected(
        hosts().without(package("rspamdd"), "r"),
        "no role of its hosts declares it",
    );
    // The block ends before it reaches the file, so only an optional selector can name the file.
    assert_rejected(hosts().without(file("/etc/license"), "r"), "`.if_any()`");
    compile(hosts().without(file("/etc/license").if_any(), "r"));
}

#[test]
fn amendment_finds_the_name_on_another_family() {
    let ssh = part("ssh", |cx| {
        cx.add(service("ssh").named_on(Family::RedHat, "sshd").running())
    });
    let rocky = || host("one").os(Os::rocky("9")).role(ssh.clone());
    for name in ["ssh", "sshd"] {
        let compiled = compile(rocky().amend(service(name), mesos_iac::ServiceBuilder::stopped, "r"));
        assert_eq!(
            compiled.hosts[0].catalog.get::<Service>("sshd").unwrap().is_running(),
            Some(false)
        );
    }
    assert_rejected(rocky().replace(service("ssh").stopped(), "r"), "add `.named_on(…)`");
}

#[test]
fn replacement_of_a_command_needs_a_guard() {
    assert_rejected(
        mail().replace(command(["postmap", "x"]), "r"),
        "expected a command with a guard",
    );
    compile(mail().replace(command(["postmap", "x"]).creates("/etc/x.db"), "r"));
}

#[test]
fn dropped_resource_is_pruned_as_an_orphan() {
    let mut fake = FakeCluster::new(&cluster(mail())).unwrap();
    fake.apply();
    fake.redefine(&cluster(mail().without(cron_job("queue"), "r")))
        .unwrap()
        .apply();
    assert!(fake.host("one").system().text("/etc/cron.d/queue").is_some());
    assert_eq!(fake.prune().apply().failures(), [""; 0]);
    assert_eq!(fake.host("one").system().text("/etc/cron.d/queue"), None);
}

#[test]
fn every_built_in_builder_is_amendable() {
    let mut builders = 0;
    for source in ["mesos-iac/core/src", "mesos-iac/src"]
        .iter()
        .flat_map(|path| rust_files(&repository().join(path)))
    {
        let text = std::fs::read_to_string(&source).unwrap();
        for block in text.split("Declare for ").skip(1) {
            let methods = block.split("\n}\n").next().unwrap();
            assert!(
                methods.contains("amendable!();") || methods.contains("fn builder_to_amend"),
                "{}",
                source.display()
            );
            builders += 1;
        }
        // `#[derive(Builder)]` writes the other implementations.
        builders += text
            .lines()
            .filter(|line| line.starts_with("#[builder(") && !line.contains("standalone"))
            .count();
    }
    assert!(builders > 75, "only {builders} builders were found");
}

//! A definition for the tests of `diff`. The environment variable `EDIT` selects one edit.

use mesos_iac::SecretForm;
use mesos_iac::prelude::*;

const KEYS: [&str; 2] = [
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna",
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJq/1CzLdJuhSEsPSxKX5xUZrGpDg1104Ujoclu9YUK7 ben",
];

fn is_edit(name: &str) -> bool {
    std::env::var("EDIT").is_ok_and(|edit| edit == name)
}

/// Returns the value, changed by `edit` if that edit is selected.
fn edited<T>(name: &str, value: T, edit: impl FnOnce(T) -> T) -> T {
    if is_edit(name) { edit(value) } else { value }
}

/// Returns the name of what a turn does besides its changes.
fn turn() -> String {
    std::env::var("TURN").unwrap_or_default()
}

#[derive(Role, Clone)]
#[role(name = "proxy")]
struct Proxy;

impl Declares for Proxy {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for voter in cx.hosts_with::<Voter>() {
            let state = |text| file(format!("/etc/{}", voter.name())).content(text);
            let (config, tunnel) = (cx.add(state("up")), || service(format!("to-{}", voter.name())));
            match &*turn() {
                "drain-restart" => cx.add(tunnel().running().restart_on(config)),
                _ => cx.add(tunnel().running().reload_on(config)),
            };
            match &*turn() {
                "drain-stop" => cx.during_update_of::<Voter>(&voter, tunnel().stopped())?,
                _ => cx.during_update_of::<Voter>(&voter, state("down"))?,
            }
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "voter")]
struct Voter;

impl Declares for Voter {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::new(MaxUnavailable::OneWithQuorum);
        Ok((!is_edit("at-once")).then(|| match &*turn() {
            "stop" => update.before_turn(service("worker").stopped()),
            "effect" => update
                .before_turn(command(["evict"]).on_every_apply())
                .effect("ends all jobs"),
            "flag" => update.before_turn(file("/run/updating").content("")),
            _ => update,
        }))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = file("/etc/voter.conf").content(if is_edit("content") { "b\n" } else { "a\n" });
        let config = cx.add(if is_edit("verify") {
            config.verify(["test", "-s", "{}"])
        } else {
            config
        });
        let voter = service("voter");
        if is_edit("stopped") {
            cx.add(voter.stopped());
        } else if is_edit("masked") {
            cx.add(voter.masked());
        } else if is_edit("no-trigger") {
            cx.add(voter.running());
        } else if !is_edit("no-service") {
            cx.add(voter.running().restart_on(config));
        }
        if std::env::var_os("SITE").is_some() {
            declare_restarts(cx);
            declare_removals(cx);
        }
        if std::env::var_os("INDIRECT").is_some() {
            declare_indirect(cx);
        }
        if std::env::var_os("KEY_COMMAND").is_some() {
            let secret = Secret::from_command(["cat", "key"]).map_err(|error| Error::message(error.to_string()))?;
            cx.add(file("/etc/key").content(secret).mode(0o600));
        }
        if let Ok(key) = std::env::var("KEY_FILE") {
            let secret: Secret = Secret::from_file(key);
            cx.add(file("/etc/key").content(secret).mode(0o600));
        }
        if is_edit("user") {
            cx.add(group("admins"));
            cx.add(user("intern").uid(2001).groups(["admins"]).shell("/bin/bash"));
        }
        if std::env::var_os("ADMIN").is_some() && !is_edit("leaver") {
            cx.add(group_member("sudo", "kim"));
        }
        if is_edit("options") {
            let report = command(["report"]).variable("time_out", "3").accept_statuses([0, 2]);
            cx.add(report.fail_if_output("error").on_every_apply().not_a_change());
            cx.add(
                command(["count"])
                    .changed_if_output("new")
                    .changed_unless_output("same"),
            );
            cx.add(
                yum_repository("votes")
                    .base_url("https://example.org/el")
                    .signed_by("-----BEGIN PGP PUBLIC KEY BLOCK-----\n"),
            );
        }
        if is_edit("absent") {
            cx.add(file("/etc/motd").absent());
        } else if !is_edit("orphan") {
            cx.add(file("/etc/motd").content("hello\n"));
        }
        if std::env::var_os("EXISTING").is_some() {
            declare_existing(cx);
        }
        Ok(())
    }
}

/// Declares resources whose real state differs from that of an empty host.
fn declare_existing(cx: &mut Cx<'_>) {
    let flags = cx.add(directory("/etc/voter.d").exclusive());
    if !is_edit("flag") {
        cx.add(file("/etc/voter.d/quiet").content("yes\n"));
    }
    let (program, data, token) = (package("counter"), directory("/srv/votes"), file("/etc/token"));
    let program = cx.add(if is_edit("latest") { program.latest() } else { program });
    cx.add(service("counter").running().restart_on((flags, program)));
    cx.add(if is_edit("exclusive") { data.exclusive() } else { data });
    let secret: Secret = Secret::from_env("TOKEN");
    cx.add(if is_edit("public") {
        token.content("none")
    } else {
        token.content(secret)
    });
    let banner = file("/etc/issue").mode(0o644);
    cx.add(if is_edit("unmanaged") {
        banner
    } else {
        banner.content("hello\n")
    });
    if is_edit("adopt") {
        let config = cx.add(file("/etc/cron.allow").content("root\n"));
        cx.add(service("cron").running().restart_on(config));
    } else if is_edit("stop") {
        cx.add(service("cron").stopped());
    } else if is_edit("rule") {
        cx.add(ufw_rule().allow().port("22/tcp").absent());
    } else if is_edit("entry") {
        cx.add(hosts_entry("db.example.org").absent());
    }
}

/// Declares resources whose edits lead to restarts by a detour.
fn declare_restarts(cx: &mut Cx<'_>) {
    let secret: Secret = Secret::from_age("token.age");
    let config = file("/etc/site.json").mode(0o600);
    let config = cx.add(if is_edit("form") {
        config.content(SecretForm::Json.of(&secret))
    } else {
        config.content(secret)
    });
    let program = cx.add(edited("released", package("site").held(), |_| package("site").latest()));
    if !is_edit("fragment") {
        cx.add(file("/etc/site.d/a").content("a\n"));
    }
    let assembled = cx.add(assembled_file("/etc/site.conf").from("/etc/site.d"));
    let fetch = cx.add(command(["fetch"]).on_every_apply());
    let mut site = service("site").running().restart_on((config, program, assembled));
    if !is_edit("watched") {
        site = site.restart_on(cx.add(file("/etc/site.extra").content("a\n")));
    }
    cx.add(edited("every-run", site, |site| site.restart_on(fetch)));
    cx.add(file("/srv/compose.yml").content(edited("compose", "a: 1\n", |_| "a: 2\n")));
    cx.add(compose_project("shop").file("/srv/compose.yml"));
    if is_edit("installed") {
        let server = cx.add(package("cron"));
        let config = cx.add(file("/etc/cron.allow").content("root\n"));
        cx.add(service("cron").running().restart_on(config).after(server));
    }
}

/// Declares resources that change, or delete something, although their own options show no sign of that.
fn declare_indirect(cx: &mut Cx<'_>) {
    cx.add(symlink("/srv/current", edited("link", "/srv/1", |_| "/srv/2")));
    cx.add(directory("/srv/current/etc"));
    let linked = cx.add(file("/srv/current/etc/app.conf").content("a\n"));
    let schema = cx.add(file("/srv/schema").content(edited("schema", "a\n", |_| "b\n")));
    let migration = cx.add(command(["migrate"]).changed_if_output("applied").after(schema));
    cx.add(service("app").running().restart_on((linked, migration)));
    let old_link = (!is_edit("forgotten")).then(|| cx.add(symlink("/srv/previous", "/srv/0").absent()));
    cx.add(service("proxy").running().restart_on(Vec::from_iter(old_link)));
    let input = cx.add(file("/srv/input").content(edited("started", "a\n", |_| "b\n")));
    let generated = cx.add(command(["generate"]).refresh_only().rerun_on(input));
    cx.add(edited("started", service("cache").enabled(), |_| service("cache").running()).restart_on(generated));
    cx.add(edited("kernel", package("linux-image"), |_| {
        package("linux-image").latest()
    }));
    cx.add(reboot().if_exists("/run/reboot-required"));
    cx.add(edited("groups", user("anna"), |anna| anna.groups(["adm"])));
    let digest = edited("archive", "a", |_| "b").repeat(64);
    cx.add(archive("/opt/app").from("/opt/app.tar").sha256(digest));
    cx.add(file("/opt/docs.tar").content(edited("packed", "a", |_| "b")));
    cx.add(archive("/opt/docs").from("/opt/docs.tar").without_digest());
}

/// Declares resources whose edits delete something, although nothing becomes absent.
fn declare_removals(cx: &mut Cx<'_>) {
    let (tree, copied) = (
        synchronized_directory("/srv/site").from("site"),
        copy("/srv/copy").from("/opt/site"),
    );
    cx.add(if is_edit("tree") { tree.exclusive() } else { tree });
    cx.add(if is_edit("copy") { copied.exclusive() } else { copied });
    let docs = synchronized_directory("/srv/docs").from("docs").exclusive();
    cx.add(docs.excluding([edited("excluding", "/uploads", |_| "/cache")]));
    let patterns = edited("keep-more", vec!["*.local"], |_| vec!["*.local", "*.bak"]);
    cx.add(
        directory("/etc/flags.d")
            .exclusive()
            .keeping(edited("keep-less", patterns, |_| Vec::new())),
    );
    if is_edit("new-exclusive") {
        cx.add(directory("/etc/other.d").exclusive());
    }
    let keys = edited("more-keys", &KEYS[..1], |_| &KEYS[..]);
    cx.add(authorized_keys(
        "web",
        edited("other-key", keys, |_| &KEYS[1..]).iter().copied(),
    ));
    let rights = edited("revoke", vec!["SELECT", "DELETE"], |_| vec!["SELECT"]);
    cx.add(mysql_privileges("shop", "shop").grant(rights).revoke_others());
    let setting = line("/etc/motd.conf").content("quiet");
    cx.add(if is_edit("position") {
        setting.insert_after("^#")
    } else {
        setting
    });
}

pub(crate) fn cluster() -> Result<Cluster> {
    let names = if is_edit("shrink") { "voter-1" } else { "voter-[1-3]" };
    let mut cluster = Cluster::new("edited").hosts(hosts(names).role(Voter));
    if is_edit("grow") {
        cluster = cluster.hosts(
            host("voter-4")
                .role(Voter)
                .replace(file("/etc/voter.conf").content("c\n"), "canary"),
        );
    }
    if std::env::var_os("STAGING").is_some() {
        cluster = cluster.hosts_matching("voter-*", |host| host.environment("production"));
        cluster = cluster.hosts(host("test").environment("staging").role(Voter));
    }
    if turn().starts_with("drain") {
        cluster = cluster.hosts(host("proxy").role(Proxy));
    }
    cluster
        .hosts_matching("voter-1", |host| {
            let host = edited("connect", host, |host| host.connect("production.example.org"));
            let host = edited("name", host, |host| host.addr("voter.example.org"));
            edited("login", host, |host| host.user("admin").port(2222))
        })
        .build()
}

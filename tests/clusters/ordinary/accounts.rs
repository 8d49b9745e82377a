#![expect(clippy::unnecessary_wraps, reason = "all cases have the same type")]

use crate::Case;
use mesos_iac::Add;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("names", declare_unusual_account_names),
    ("aliases", declare_aliases_of_root),
    ("alias-shell", |cx| add(cx, user("toor").uid(0).shell("/bin/bash"))),
    ("home", declare_user_with_home),
    ("taken-uid", |cx| add(cx, user("taken").uid(0))),
    ("taken-gid", |cx| add(cx, group("taken").gid(0))),
    ("busy-uid", |cx| add(cx, user("busy").uid(4001))),
    ("busy-removal", |cx| add(cx, user("busy").absent())),
    ("primary-group", |cx| add(cx, group("busy").absent())),
    ("freed-uid", declare_user_with_reused_uid),
    ("cron", declare_cron_jobs),
    ("sysctl", declare_sysctl_values),
    ("check-1", |cx| declare_check_after_restart(cx, "1\n")),
    ("check-2", |cx| declare_check_after_restart(cx, "2\n")),
    ("secret-file", declare_secret_file),
    ("passwords", |cx| {
        cx.add(user("operator1").password(Secret::from_env("PASSWORD")));
        add(cx, user("operator2").initial_password(Secret::from_env("PASSWORD")))
    }),
    ("secret-and-plain", |cx| {
        cx.add(file("/srv/plain").content("public\n"));
        declare_secret_file(cx)
    }),
    ("private-data", declare_command_with_secrets),
];

fn add<A: Add>(cx: &mut Cx<'_>, declaration: A) -> Result<()> {
    cx.add(declaration);
    Ok(())
}

fn declare_unusual_account_names(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(user("first.last").create_home());
    cx.add(group("Admin"));
    cx.add(file("/srv/names").content("").owner("first.last").group("Admin"));
    Ok(())
}

/// Declares resources that use `toor` and `wheel`, which are aliases for uid 0 and gid 0 on the test host.
fn declare_aliases_of_root(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(file("/srv/alias").content("").owner("toor").group("wheel"));
    cx.add(directory("/srv/aliases").owner("toor").group("wheel"));
    cx.add(user("member").group("wheel"));
    Ok(())
}

fn declare_user_with_home(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(user("homeless").home("/srv/homes/homeless").create_home());
    Ok(())
}

/// Removes a user, and declares a new user with the uid of the removed user.
fn declare_user_with_reused_uid(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(user("a-new").uid(4100));
    cx.add(user("old").absent());
    Ok(())
}

fn declare_cron_jobs(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(cron_job("weekdays").schedule("0 6 * * mon-fri").command("true"));
    let command = r#"printf '\%s %s\\n' "$(date +\%Y)" 100% >/run/cron-job"#;
    cx.add(cron_job("written").schedule("@reboot").command(command));
    Ok(())
}

fn declare_sysctl_values(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(sysctl("net.ipv4.ip_local_reserved_ports").value("9000,8081,8080"));
    cx.add(sysctl("net.ipv4.ip_default_ttl").value("0x41"));
    // Set only two of the parameter's three numbers. The kernel leaves the third unchanged.
    cx.add(sysctl("net.ipv4.tcp_rmem").value("4096 131073"));
    Ok(())
}

fn declare_check_after_restart(cx: &mut Cx<'_>, content: &str) -> Result<()> {
    let config = cx.add(file("/etc/default/checked").content(content));
    let service = cx.add(service("cron").running().restart_on(config));
    let check = command(["sh", "-c", "echo checked >>/run/checks"]);
    cx.add(check.name("check").refresh_only().rerun_on(service));
    Ok(())
}

fn declare_secret_file(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(file("/srv/secret").content(Secret::from_env("PASSWORD")));
    Ok(())
}

fn declare_command_with_secrets(cx: &mut Cx<'_>) -> Result<()> {
    let password = Secret::from_env("PASSWORD");
    let sql = Content::text("SELECT '").and(SecretForm::Sql.of(&password));
    let script = r#"(cat; echo "'"; echo "$TOKEN"; cat "$1"; echo; ps -eo args) >/tmp/private"#;
    let show = command(["sh", "-c", script, "sh", "{}"])
        .name("private data")
        .user("deploy");
    let show = show
        .input(sql)
        .private_variable("TOKEN", password.clone())
        .input_file(password);
    cx.add(show.creates("/tmp/private"));
    Ok(())
}

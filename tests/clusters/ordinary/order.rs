//! Resources that need something from a package, but do not depend on it. The tests build the packages `daemon-NAME`.

use crate::Case;
use mesos_iac::prelude::*;

/// Declares resources that need the user, the group, the directory, the file and the unit of a package.
fn declare_daemon(cx: &mut Cx<'_>, name: &str) {
    cx.add(file(format!("/etc/{name}.key")).content("key").group(name));
    cx.add(file(format!("/opt/{name}/local.conf")).content("local"));
    cx.add(line(format!("/opt/{name}/main.conf")).content("edited"));
    cx.add(
        command(["touch", &format!("/tmp/{name}")])
            .user(name)
            .creates(format!("/tmp/{name}")),
    );
    cx.add(user(format!("{name}-admin")).groups([name]));
    cx.add(service(name).running());
    declare_package(cx, name, "1");
}

/// Declares a package, and the absence of one of its files.
fn declare_package(cx: &mut Cx<'_>, name: &str, version: &str) {
    cx.add(file(format!("/opt/{name}.cron")).absent());
    cx.add(package(format!("daemon-{name}")).version(version));
}

pub(crate) const CASES: &[Case] = &[
    ("obvious-order", |cx| {
        declare_daemon(cx, "plain");
        Ok(())
    }),
    ("saved-order", |cx| {
        declare_daemon(cx, "saved");
        Ok(())
    }),
    ("confirmed-order", |cx| {
        declare_daemon(cx, "confirmed");
        Ok(())
    }),
    ("reverted-order", |cx| {
        declare_package(cx, "reverted", "1");
        cx.add(file("/etc/reverted.key").content("key").group("reverted"));
        let lockout = cx.add(file("/etc/ssh/sshd_config.d/lockout.conf").content("DenyUsers *\n"));
        cx.add(service("ssh").restart_on(lockout));
        Ok(())
    }),
    ("pinned-upgrade", |cx| {
        declare_package(cx, "pinned", "2");
        Ok(())
    }),
    ("whole-upgrade", |cx| {
        let absent = cx.add(file("/opt/upgraded.cron").absent());
        cx.add(package_upgrade().after(absent));
        Ok(())
    }),
    ("package-after-reboot", |cx| {
        cx.add(file("/opt/late.cron").absent());
        cx.add(file("/etc/late.key").content("key").group("late"));
        let rebooted = cx.add(reboot().if_exists("/run/testbed-reboot"));
        cx.add(package("daemon-late").after(rebooted));
        Ok(())
    }),
    ("misspelled-group", |cx| {
        cx.add(file("/etc/typo.key").content("key").group("tpyo"));
        cx.add(package("daemon-typo"));
        Ok(())
    }),
];

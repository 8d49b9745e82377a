use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("alias", |cx| {
        cx.add(unit_file("alias").exec_start(["/bin/true"]));
        Ok(())
    }),
    ("linked", |cx| {
        cx.add(file("/etc/linked.conf").content("new\n"));
        Ok(())
    }),
    ("replaced", |cx| {
        cx.add(file("/etc/replaced.conf").content("new\n").replace_existing());
        cx.add(symlink("/etc/replaced.link", "replaced.conf").replace_existing());
        cx.add(directory("/etc/replaced.d").replace_existing());
        cx.add(file("/etc/replaced.d/file").content("new\n").replace_existing());
        Ok(())
    }),
    ("many", |cx| {
        cx.add(directory("/srv/many"));
        // Record the agent's limit on open files. This command inherits the limit from the agent.
        cx.add(command(["sh", "-c", "ulimit -Hn >/srv/file-limit"]).creates("/srv/file-limit"));
        for number in 0..600 {
            cx.add(file(format!("/srv/many/{number}")).content("x\n"));
        }
        Ok(())
    }),
    ("jdk", |cx| {
        cx.add(directory("/usr/lib/jvm"));
        declare_unpacked_archive(cx, "/usr/lib/jvm/jdk-17");
        Ok(())
    }),
    ("archive-of-user", |cx| {
        declare_unpacked_archive(cx, "/srv/user/app");
        Ok(())
    }),
    ("archive-on-mount", |cx| {
        declare_unpacked_archive(cx, "/srv/mount");
        Ok(())
    }),
    ("archive-missing", |cx| {
        cx.add(archive("/srv/nothing").from("/srv/missing.tar").sha256(ARCHIVE_DIGEST));
        Ok(())
    }),
    ("setgid", |cx| {
        cx.add(file("/srv/shared/file").content("x\n"));
        cx.add(directory("/srv/shared/directory"));
        cx.add(file("/srv/shared/directory/file").content("x\n").mode(0o640));
        Ok(())
    }),
    ("immutable", |cx| {
        cx.add(file("/etc/immutable.conf").content("new\n"));
        Ok(())
    }),
    ("immutable-directory", |cx| {
        cx.add(symlink("/srv/immutable/link", "target"));
        Ok(())
    }),
    ("read-only", |cx| {
        cx.add(directory("/srv/mount/new"));
        Ok(())
    }),
    ("verify", |cx| {
        cx.add(
            file("/etc/verified.conf")
                .content("Port 22\nColour blue\nPort 23\n")
                .verify(["/usr/sbin/sshd", "-t", "-f", "{}"]),
        );
        Ok(())
    }),
];

/// Digest of `/srv/app.tar`, which the tests create.
const ARCHIVE_DIGEST: &str = "1e176ec11e3523062d823c60fbf69c4b5c56ada7dd68693949c77e1a8c9501b2";

fn declare_unpacked_archive(cx: &mut Cx<'_>, directory: &str) {
    cx.add(archive(directory).from("/srv/app.tar").sha256(ARCHIVE_DIGEST));
}

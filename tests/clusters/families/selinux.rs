use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("notice", |cx| {
        cx.add(file("/etc/notice").content("text\n"));
        Ok(())
    }),
    ("paths", |cx| {
        for path in [
            "/etc/resolv.conf",
            "/srv/keys/ssh_host_own_key",
            "/etc/motd",
            "/tmp/unlabeled",
            "/usr/local/lib/mesos-iac/agent",
        ] {
            cx.add(file(path).content("# text\n"));
        }
        cx.add(directory("/opt/bin"));
        cx.add(directory("/usr/local/lib/mesos-iac"));
        cx.add(directory("/etc/hosts.deny.d"));
        cx.add(symlink("/etc/hosts.deny.link", "/etc/motd"));
        cx.add(symlink("/usr/bin/moved", "/etc/motd"));
        Ok(())
    }),
    ("artifacts", |cx| {
        let digest = std::env::var("DIGEST").unwrap_or_default();
        cx.add(
            download("/var/lib/app.tar")
                .url("http://127.0.0.1:8000/")
                .sha256(&digest),
        );
        for path in ["/opt/app", "/opt/libexec"] {
            cx.add(archive(path).from("/var/lib/app.tar").sha256(&digest));
        }
        Ok(())
    }),
];

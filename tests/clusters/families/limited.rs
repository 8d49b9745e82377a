use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[("mixed", |cx| {
    cx.add(package("hello"));
    // A file of sudo makes the host start its timer for reverts.
    cx.add(file("/etc/sudoers.d/notice").content("# text\n").mode(0o440));
    cx.add(
        command(["sh", "-c", "(cat - \"$0\" && id -Gn) >/home/nosudo/output", "{}"])
            .name("inputs")
            .user("nosudo")
            .input("input\n")
            .input_file("file\n")
            .creates("/home/nosudo/output"),
    );
    Ok(())
})];

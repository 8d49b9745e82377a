use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[("mixed", |cx| {
    cx.add(package("hello"));
    cx.add(file("/etc/default/notice").content("text\n"));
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

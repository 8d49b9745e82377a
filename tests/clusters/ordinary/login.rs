#![expect(clippy::unnecessary_wraps, reason = "cases return results")]

use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[("notice", declare_notice_file), ("server", declare_typical_server)];

fn declare_notice_file(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(file("/etc/notice").content("maintained by mesos-iac\n"));
    Ok(())
}

/// Declares resources of the most common kinds. `tests/hosts/lab/arm64.rs` applies them.
fn declare_typical_server(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(package("hello"));
    cx.add(user("greeter"));
    cx.add(file("/etc/greeting").content("hello\n").owner("greeter"));
    cx.add(
        unit_file("greeter")
            .exec_start(["/bin/sleep", "1000"])
            .wanted_by("multi-user.target"),
    );
    cx.add(service("greeter").enabled().running());
    Ok(())
}

#![expect(clippy::unnecessary_wraps, reason = "cases return results")]

use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[("notice", declare_notice_file)];

fn declare_notice_file(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(file("/etc/notice").content("maintained by mesos-iac\n"));
    Ok(())
}

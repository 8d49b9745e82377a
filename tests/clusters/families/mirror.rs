//! Defines a package mirror for the directory in `TESTBED_PACKAGES`. By default, hosts download from the host whose
//! name ends in `depot`. With `--set families.case=URL`, they download from that URL instead.

use super::Selection;
use mesos_iac::mirror::{Mirror, MirrorServer};
use mesos_iac::prelude::*;
use mesos_iac::roles::Source;

#[derive(Role, Clone)]
#[role(name = "mirrored")]
pub(crate) struct MirrorRole(Mirror);

impl MirrorRole {
    pub(crate) fn new(directory: &str) -> Result<Self> {
        let lock = std::fs::read_to_string(format!("{directory}.lock")).unwrap_or_default();
        Mirror::new("site", directory, &lock).map(Self)
    }
}

impl Declares for MirrorRole {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        if cx.name().as_str().ends_with("depot") {
            let server = MirrorServer::new([&self.0]);
            cx.include(if cx.get(Selection::CASE)? == "other-port" {
                server.port(80)
            } else {
                server
            });
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mirror = match cx.get(Selection::CASE)?.as_str() {
            "nothing" => return Ok(()),
            url if url.starts_with("http:") => self.0.clone().url(url),
            _ => self.0.clone(),
        };
        let package = mirror.package(cx, "httpd-like")?;
        cx.add(package);
        // Use the mirror a second time, as another role on the same host would. The two uses must not conflict.
        Source::packages(["httpd-like"])
            .repository(&mirror)
            .declare(cx, |package| package);
        Ok(())
    }
}

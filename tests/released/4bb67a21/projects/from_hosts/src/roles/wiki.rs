use crate::settings::Settings;
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "wiki")]
pub struct Wiki;

impl Declares for Wiki {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let wiki_service = cx.add(
            file("/etc/systemd/system/wiki.service")
                .content(include_str!("../../files/etc/systemd/system/wiki.service")),
        );
        let wiki_conf =
            cx.add(file("/etc/wiki.conf").content(template!("etc/wiki.conf.j2", Settings)));
        cx.add(symlink("/opt/wiki", "/srv/wiki"));
        cx.add(
            synchronized_directory("/srv/wiki")
                .from(concat!(env!("CARGO_MANIFEST_DIR"), "/trees/srv/wiki")),
        );
        let bin_wiki = cx.add(
            file("/usr/local/bin/wiki")
                .content(include_str!("../../files/usr/local/bin/wiki"))
                .mode(0o755),
        );

        cx.add(
            service("wiki")
                .enabled()
                .running()
                .restart_on((wiki_service, wiki_conf, bin_wiki)),
        );
        Ok(())
    }
}

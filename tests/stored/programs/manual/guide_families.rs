//! docs/guide/families.md

mod line_19 {
fn main() {
use mesos_iac::prelude::*;

let web = hosts("web-[1-2]").os(Os::rocky("9"));
let db = host("db").os_like(Os::new("eurolinux", "9"), Family::RedHat);
}
}

mod line_31 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "web")]
struct Web;

impl Declares for Web {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let apache = cx.add(package("apache2").named_on(Family::RedHat, "httpd"));
        cx.add_when(Condition::family(Family::RedHat), package("mod_ssl"));

        let owner = cx.pick(&by_family().on(Family::Debian, "www-data").on(Family::RedHat, "apache"))?;
        cx.add(directory("/srv/shop").owner(owner).after(apache));

        let config = file("/etc/apache2/conf-enabled/shop.conf").named_on(Family::RedHat, "/etc/httpd/conf.d/shop.conf");
        let config = cx.add(config.content("ServerTokens Prod\n"));
        cx.add(service("apache2").named_on(Family::RedHat, "httpd").enabled().running().reload_on(config));
        Ok(())
    }
}

fn main() -> Result<()> {
    let compiled = Cluster::new("shop")
        .role(Web)
        .hosts(host("old").os(Os::debian("12")))
        .hosts(host("new").os(Os::rocky("9")))
        .build()?
        .compile()?;
    assert!(compiled.host("new").unwrap().catalog.has::<Service>("httpd"));
    Ok(())
}
}

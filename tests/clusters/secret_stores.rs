//! Writes secrets to files. Their sources come from inputs, or from the inventory `hosts` if `INVENTORY` is set.

use mesos_iac::import::ansible::{self, VaultPasswords};
use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "stored")]
struct Stored {
    #[attr(default = Secret::from_age("shop.yaml.age#db.password"))]
    first: Secret,
    #[attr(default = vec![Secret::from_vault("secret/shop#token")])]
    others: Vec<Secret>,
    #[attr(default = "app")]
    unit: String,
}

#[derive(Role, Clone)]
#[role(name = "stored", attributes = Stored)]
struct Reader;

impl Declares for Reader {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let Stored { first, others, unit } = cx.attributes()?;
        let config = cx.add(file("/etc/first").content(first));
        for (index, secret) in others.into_iter().enumerate() {
            cx.add(file(format!("/etc/other-{index}")).content(secret));
        }
        if std::env::var_os("WITH_SERVICE").is_some() {
            let app = cx.add(service(&*unit).running().restart_on(config));
            cx.add(command(["true"]).refresh_only().rerun_on(app));
            cx.add(user("admin").password(Secret::from_sops("users.yaml#admin")));
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let cluster = Cluster::new("shop")
        .hosts(hosts("web-[1-2]").role(Reader))
        .hosts(host("proxy"))
        .build()?;
    let inventory = match std::env::var("INVENTORY").as_deref() {
        Ok("plain") => ansible::read("hosts")?,
        Ok(_) => ansible::read_encrypted("hosts", &VaultPasswords::from_env()?)?,
        Err(_) => return Ok(cluster),
    };
    let mapping = inventory
        .attributes()
        .named("first", Stored::FIRST)
        .named("others", Stored::OTHERS);
    mapping.apply_to(cluster)
}

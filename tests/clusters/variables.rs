//! A definition that takes its variables from a copy of `tests/imported/variables/shop` in the current directory.

use mesos_iac::import::ansible::{self, VaultPasswords};
use mesos_iac::prelude::*;

const WORKERS: Key<u16> = Key::new("app.workers");

#[derive(Role, Clone)]
#[role(name = "app-with-variables")]
struct App;

impl Declares for App {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for site in cx.variables().evaluate::<Vec<FreeValue>>("{{ sites | dict2items }}")? {
            let path: String = cx
                .variables()
                .with("item", &site)
                .evaluate("/etc/{{ item.key }}.conf")?;
            cx.add(file(path).content(template!(
                "tests/imported/variables/shop/roles/app/templates/site.conf.j2",
                ..,
                item = site
            )));
        }
        let database = template!("tests/imported/variables/shop/roles/app/templates/database.j2", ..);
        cx.add(file("/etc/database").content(database).mode(0o600));
        let workers = cx.get(WORKERS)?;
        cx.add(file("/etc/workers").content(format!("{workers}\n")));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let inventory = ansible::read_encrypted("hosts", &VaultPasswords::from_env()?)?;
    let cluster = Cluster::new("shop").hosts(inventory.group("all").role(App)).build()?;
    let variables = inventory
        .variable_files()
        .role("roles/app")
        .named("app_workers", WORKERS);
    let variables = match std::env::var("PLAY_FILE") {
        Ok(path) => variables.play("all", [ansible::Step::vars_file(path), ansible::Step::role(App)]),
        Err(_) => variables,
    };
    variables.plain_text(["vault_users.*.name"]).apply_to(cluster)
}

//! Reads Ansible's variables from each source, with expressions, lookups and secrets.

use mesos_iac::import::ansible;
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Settings {
    /// Takes the variable of its name.
    #[attr(default = 1)]
    port: u16,
    /// Takes the variable `app_workers`.
    #[attr(default = 1)]
    workers: u16,
}

#[derive(Role, Clone)]
#[role(name = "app", attributes = Settings)]
struct App;

impl Declares for App {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/app.conf").content(template!("roles/app/templates/app.conf.j2", ..)).mode(cx.variables().get::<Mode>("mode")?));
        cx.add(file("/etc/app.secrets").content(template!("roles/app/templates/secrets.j2", ..)));
        for site in cx.variables().evaluate::<Vec<FreeValue>>("{{ sites | dict2items }}")? {
            let path: String = cx.variables().with("item", &site).evaluate("/etc/{{ item.key }}.site")?;
            cx.add(file(path).content(template!(source = "{{ item.value }}\n", .., item = site)));
        }
        let typed = (
            cx.get(Settings::PORT)?, cx.get(Settings::WORKERS)?, cx.variables().is_true("port | int > 1024")?,
            cx.variables().get::<String>("version")?, cx.variables().get::<bool>("is_on")?, cx.variables().get::<Option<u8>>("unset")?,
            cx.variables().get::<String>("shared")?, cx.variables().role("app").get::<String>("shared")?,
        );
        cx.add(file("/etc/app.typed").content(format!("{typed:?}\n")));
        Ok(())
    }
}

fn doubled(number: u64) -> Result<u64> {
    Ok(2 * number)
}

pub fn cluster() -> Result<Cluster> {
    let inventory = ansible::read("inventory.ini")?;
    let cluster = Cluster::new("variables").hosts(inventory.group("all").os(Os::debian("12")).role(App)).build()?;
    inventory.variable_files().role("roles/app").role_for("web-1", "roles/other").file("play.yml")
        .included_file_for("web-1", "included.yml").extra("level_8", "extra").named("app_workers", Settings::WORKERS)
        .filter("doubled", doubled).apply_to(cluster)
}

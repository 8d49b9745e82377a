//! docs/start/from-ansible.md

mod line_37 {
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct ChronyDefaults {
    #[attr(default = vec!["pool.ntp.org".to_owned()])]
    chrony_servers: Vec<String>,
    chrony_allow: Option<String>,
}

#[derive(Role, Clone)]
#[role(name = "chrony")]
struct Chrony;

impl Declares for Chrony {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let text = template!(
            source = "# {{ ansible_managed }}\n{% for name in chrony_servers %}\nserver {{ name }}\n{% endfor %}\n\
                      allow {{ chrony_allow | default('127.0.0.1') }}\n",
            ChronyDefaults,
            dialect = "ansible"
        );
        let installed = cx.add(package("chrony"));
        let config = cx.add(file("/etc/chrony/chrony.conf").content(text).after(installed));
        cx.add(service("chrony").enabled().running().restart_on(config));
        Ok(())
    }
}
}

mod line_73 {
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "nginx")]
struct Nginx;

impl Declares for Nginx {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        // loop: "{{ sites | dict2items }}"
        for site in cx.variables().evaluate::<Vec<FreeValue>>("{{ sites | dict2items }}")? {
            let path: String = cx.variables().with("item", &site).evaluate("/etc/nginx/conf.d/{{ item.key }}.conf")?;
            // For a file: template!("roles/nginx/templates/site.conf.j2", .., item = site)
            cx.add(file(path).content(template!(source = "root {{ www_root }}/{{ item.key }};\n", .., item = site)));
        }
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let inventory = ansible::read("hosts/production")?.with_variables_from(".")?;
    let cluster = Cluster::new("shop")
        .hosts(inventory.group("all").os(Os::debian("12")))
        .hosts_in(inventory.group("web"), |host| host.role(Nginx))
        .build()?;
    inventory.variable_files().role_for("web", "roles/nginx").apply_to(cluster)
}
}

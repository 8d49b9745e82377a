// Imported definition: 17 items converted, 4 left over.
// TODO: review shop_version at shop.yml:5, which keeps its spelling: Ansible reads `1.10` as 1.1
// TODO: set the environment variable SHOP_DB_PASSWORD to the value of shop_db.password at shop.yml:14
// TODO: add roles with `.role(…)`, and the addresses that they need with `.addr(…)`
//
// LEFT OVER: this setting of Ansible has no counterpart in a definition; see `apply --help` for logins and sudo
//   shop.yml:4: ansible_become_pass = <hidden>
//
// LEFT OVER: Jinja templates are not evaluated; `--into` keeps them
//   shop.yml:6: shop_url = "http://{{ inventory_hostname }}"
//
// LEFT OVER: the value is overridden, or applies to no imported host
//   shop.yml:7: shop_size = 1
//
// LEFT OVER: invalid or unsupported connection setting
//   shop.yml:20: ansible_connection = winrm

use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Site {
    #[attr(name = "group.production", default = false)]
    group_production: bool,
    #[attr(name = "loop")]
    loop_value: bool,
    shop_db: FreeValue,
    shop_disks: Vec<String>,
    shop_size: String,
    shop_version: String,
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.set(Site::SHOP_VERSION, "1.10");
    cluster = cluster.appliance(appliance("db").set(Site::SHOP_SIZE, "3"));
    cluster = cluster.appliance(
        appliance("web")
            .set(
                Site::SHOP_DB,
                FreeValue::from_json(r#"{"name": "shop", "password": {"mesos_iac.secret":{"environment":"SHOP_DB_PASSWORD"}}, "tls": false, "replicas": [{"port": 5433, "zone": null}]}"#)?,
            ),
    );
    cluster = cluster.hosts(
        host("web-1")
            .connect("203.0.113.1")
            .user("deploy")
            .port(2222)
            .appliance("web")
            .in_group("production")
            .in_group("web")
            .set(Site::GROUP_PRODUCTION, true)
            .set(Site::SHOP_DISKS, ["sda", "sdb"])
            .set(Site::SHOP_SIZE, "2"),
    );
    cluster = cluster.hosts(
        host("web-2")
            .user("deploy")
            .appliance("web")
            .in_group("production")
            .in_group("web")
            .set(Site::GROUP_PRODUCTION, true)
            .set(Site::LOOP_VALUE, true)
            .set(Site::SHOP_DISKS, Vec::<String>::new())
            .set(Site::SHOP_SIZE, "large"),
    );
    cluster = cluster.hosts(
        host("db-1")
            .user("deploy")
            .appliance("db")
            .in_group("production")
            .in_group("db")
            .set(Site::GROUP_PRODUCTION, true),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}

// Imported definition: 30 items converted, 15 left over.
// TODO: import the host table too; without it, the import treats every attribute target as a host
// TODO: replace the placeholder addresses, which start at 192.0.2.1
// TODO: set the attribute cart.a, which is undefined on all hosts
// TODO: set the attribute cart.b, which is undefined on all hosts
// TODO: set the attribute os; the import assumed "redhat"
// TODO: set the attribute pallets, which is undefined on all hosts
// TODO: every host has every role; if a node file is meant for one appliance, move its role to that appliance
// TODO: review the operating system in `.os(…)`
// TODO: set the environment variable CART_DB_PASSWORD to the value of cart.db_password at cart.csv:2
// TODO: set the environment variable ETC_SHOP_CONF_SECRET to the secret in line 1 of /etc/shop.conf at cart.xml:21
//
// LEFT OVER: cannot translate the condition: `for` is not supported
//   cart.xml:12: <stack:package stack:cond="[x for x in pallets]">left-unsupported</stack:package>
//
// LEFT OVER: cannot translate the condition: invalid syntax, which Stacki 5 treats as false
//   cart.xml:13: <stack:package stack:cond="cart.web &amp;&amp; True">left-syntax</stack:package>
//
// LEFT OVER: unsupported attribute `cnod` of <package>
//   cart.xml:14: <stack:package stack:cnod="cart.web">left-misspelled</stack:package>
//
// LEFT OVER: package groups and excluded packages are not supported
//   cart.xml:15: <stack:package stack:meta="true">left-group</stack:package>
//
// LEFT OVER: cannot combine the declarations of the file /etc/left-twice
//   cart.xml:25: <stack:file stack:name="/etc/left-twice">first</stack:file>
//
// LEFT OVER: appending is not supported: declare the whole file
//   cart.xml:26: <stack:file stack:name="/etc/left-twice" stack:mode="append">second</stack:file>
//
// LEFT OVER: invalid file mode "u+x" (a symbolic mode must set all of `u`, `g` and `o`; for others, use `recursive_permissions(…).change_mode(…)`): expected octal permissions, such as `0o644`; for set-ID and sticky bits, a string such as `"2775"`
//   cart.xml:27: <stack:file stack:name="/etc/left-mode" stack:perms="u+x">x</stack:file>
//
// LEFT OVER: `check` rejects the resource: file[/etc/apt/sources.list.d/left-lint.list] configures apt, but centos does not use apt
//   cart.xml:28: <stack:file stack:name="/etc/apt/sources.list.d/left-lint.list">deb http://mirror stable main</stack:file>
//
// LEFT OVER: shell commands must be rewritten as resources
//   cart.xml:29: if [ -d /left-branch ]; then
//
// LEFT OVER: the surrounding shell code decides whether this part runs
//   cart.xml:30: systemctl enable left-branch
//   cart.xml:31: <stack:file stack:name="/etc/left-branch">x</stack:file>
//
// LEFT OVER: shell commands must be rewritten as resources
//   cart.xml:32: fi # left-branch
//   cart.xml:33: echo <hidden> | chpasswd
//
// LEFT OVER: cannot translate the condition: it calls a function, which Stacki does not allow
//   cart.xml:36: <stack:script stack:cond="int(cart.shelf) > 1"><stack:file stack:name="/etc/left-call"/></stack:script>
//
// LEFT OVER: <native> has no counterpart
//   cart.xml:37: <stack:native stack:lang="left-kickstart">rootpw <hidden></stack:native>
//
// Comments and descriptions:
//   cart.xml:2: <!-- The old password: <hidden> -->

use mesos_iac::import::stacki::{Release, cond};
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Site {
    #[attr(name = "cart.a", default = false)]
    cart_a: bool,
    #[attr(name = "cart.b", default = false)]
    cart_b: bool,
    #[attr(name = "cart.db_password")]
    cart_db_password: Secret,
    #[attr(name = "cart.shelf")]
    cart_shelf: String,
    #[attr(name = "cart.web", default = false)]
    cart_web: bool,
    etc_shop_conf_secret: Secret,
    os: String,
    pallets: Vec<String>,
    #[attr(name = "type")]
    type_value: String,
}

#[derive(Role, Clone)]
#[role(name = "cart")]
struct CartNode;

impl Declares for CartNode {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let packages = cx.stage("packages", |cx| {
            // From cart.xml:3
            cx.add_when(cond("cart.shelf", Release::Stacki5).with(Site::CART_SHELF).build(), package("always"));
            // From cart.xml:4
            cx.add_when(
                cond("cart.shelf == 0", Release::Stacki5).with(Site::CART_SHELF).build(),
                package("never"),
            );
            // From cart.xml:5
            cx.add_when(Site::CART_WEB & !(Site::CART_A | Site::CART_B), package("httpd"));
            // From cart.xml:5
            cx.add_when(Site::CART_WEB & !(Site::CART_A | Site::CART_B), package("mod_ssl"));
            // From cart.xml:9
            cx.add_when(
                cond("'&type;' in ('large', 'huge') and hostname != 'node-1'", Release::Stacki5)
                    .with(Site::TYPE_VALUE)
                    .build(),
                package("large"),
            );
            // From cart.xml:10
            cx.add_when(
                cond("(os == 'sles') and False or hostname == 'node-2'", Release::Stacki5)
                    .with(Site::OS)
                    .build(),
                package("no-brackets"),
            );
            // From cart.xml:11
            cx.add_when(
                cond("'os' in pallets", Release::Stacki5).with(Site::PALLETS).build(),
                package("from-pallet"),
            );
        });
        cx.stage("post", |cx| {
            cx.after(packages);
            // From cart.xml:17
            cx.add_when(!Site::CART_WEB, file("/etc/motd").content("default\n"));
            // From cart.xml:18
            cx.add_when(
                Site::CART_WEB,
                file("/etc/motd")
                    .content(template!(source = "{{ '{' }}{ {{ host.name }} }} {{ '{' }}{{ type_value }}} &type; A <&type;> ${{ '{' }}#x} \"\\\n", Site)),
            );
            // From cart.xml:21
            cx.add(
                file("/etc/shop.conf")
                    .content(template!(source = "password = {{ etc_shop_conf_secret }}\nurl = db://shop:{{ cart_db_password }}@db\n", Site))
                    .owner("root")
                    .group("adm")
                    .mode("640"),
            );
            // From cart.xml:34
            cx.add(service("postfix").disabled());
        });
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.role(CartNode);
    cluster = cluster.set(Site::CART_DB_PASSWORD, Secret::from_env("CART_DB_PASSWORD"));
    cluster = cluster.set(Site::CART_SHELF, "0");
    cluster = cluster.set(Site::CART_WEB, false);
    cluster = cluster.set(Site::ETC_SHOP_CONF_SECRET, Secret::from_env("ETC_SHOP_CONF_SECRET"));
    cluster = cluster.set(Site::OS, "redhat");
    cluster = cluster.set(Site::PALLETS, Vec::<String>::new());
    cluster = cluster.set(Site::TYPE_VALUE, "");
    cluster = cluster.appliance(appliance("backend").set(Site::TYPE_VALUE, "small"));
    cluster = cluster.hosts(
        host("node-1")
            .addr("192.0.2.1")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::CART_WEB, true),
    );
    cluster = cluster.hosts(
        host("node-2")
            .addr("192.0.2.2")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::CART_SHELF, "10")
            .set(Site::TYPE_VALUE, "large"),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
